import { useEffect, useRef, useState } from 'preact/hooks';
import { call } from '../api/call.ts';
import { bytes, dateTime, later, percent } from '../core/text.ts';
import { language, t } from '../words/words.ts';
import { Problem, Button } from './dialog.tsx';
import { Card, useLoad } from './page.tsx';

export interface Line {
    key: string;
    title: string;
}
interface Chart {
    title: string;
    lines: Line[];
    kind: 'share' | 'bytes' | 'rate' | 'number';
}
type Point = Record<string, number>;

const show = {
    share: percent,
    bytes,
    rate: (value: number) => `${bytes(value)}/s`,
    number: (value: number) => value.toFixed(2),
};
const COLOURS = ['--link', '--busy', '--ok', '--warn'];

const LEAST_S = 600;
const DAYS_S = 3 * 86400; /* over more, the axis has dates for times */

function Plot({ chart, data }: { chart: Chart; data: Point[] }) {
    const box = useRef<HTMLDivElement>(null);
    useEffect(() => {
        let plot: { destroy: () => void; setSize: (size: { width: number; height: number }) => void } | undefined;
        let gone = false;
        const element = box.current!;
        const size = () => ({ width: element.clientWidth, height: 150 });
        void import('uplot').then(({ default: Plotter }) => {
            if (gone) return;
            const style = getComputedStyle(element);
            const probe = (name: string) => {
                element.style.color = `var(${name})`;
                const found = getComputedStyle(element).color;
                element.style.color = '';
                return found;
            };
            const last_s = data.at(-1)!.time!;
            const days = last_s - data[0]!.time! > DAYS_S;
            const axis = {
                stroke: style.color,
                grid: { stroke: probe('--faint'), width: 1 },
                ticks: { show: false },
                font: '11px system-ui',
            };
            plot = new Plotter(
                {
                    ...size(),
                    cursor: { sync: { key: 'quorate' }, points: { size: 6 } },
                    legend: { live: true },
                    scales: {
                        /* Left to itself, it makes years of a single point. */
                        x: { range: () => [Math.min(data[0]!.time!, last_s - LEAST_S), last_s] },
                        y: {
                            range: (_plot, _low, high) => [
                                0,
                                chart.kind === 'share' ? Math.max(0.1, Math.min(1, high * 1.2)) : high * 1.1 || 1,
                            ],
                        },
                    },
                    series: [
                        { value: (_plot, value) => (value === null ? '' : dateTime(value)) },
                        ...chart.lines.map((line, n) => ({
                            label: line.title,
                            stroke: probe(COLOURS[n % 4]!),
                            width: 1.5,
                            fill: n === 0 ? probe('--wash') : undefined,
                            value: (_plot: unknown, value: number | null) =>
                                value === null ? '–' : show[chart.kind](value),
                        })),
                    ],
                    axes: [
                        {
                            ...axis,
                            values: (_plot, ticks) =>
                                ticks.map((at) => dateTime(at).slice(...(days ? [5, 10] : [11, 16]))),
                        },
                        { ...axis, size: 68, values: (_plot, ticks) => ticks.map((tick) => show[chart.kind](tick)) },
                    ],
                },
                [
                    data.map((point) => point.time!),
                    ...chart.lines.map((line) => data.map((point) => point[line.key] ?? null)),
                ],
                element,
            );
        });
        const observer = new ResizeObserver(() => plot?.setSize(size()));
        observer.observe(element);
        return () => {
            gone = true;
            observer.disconnect();
            plot?.destroy();
        };
    }, [data, language.value]);
    return <div ref={box} class="plot" aria-hidden="true" />;
}

/** The same figures for who cannot see the lines. */
function DataTable({ chart, data }: { chart: Chart; data: Point[] }) {
    const step = Math.max(1, Math.floor(data.length / 12));
    return (
        <details>
            <summary>{t('As a table')}</summary>
            <table class="plain">
                <thead>
                    <tr>
                        <th>{t('Time')}</th>
                        {chart.lines.map((line) => (
                            <th key={line.key} class="numeric">
                                {line.title}
                            </th>
                        ))}
                    </tr>
                </thead>
                <tbody>
                    {data
                        .filter((_, n) => n % step === 0)
                        .map((point) => (
                            <tr key={point.time}>
                                <td>{dateTime(point.time)}</td>
                                {chart.lines.map((line) => (
                                    <td key={line.key} class="numeric">
                                        {point[line.key] === undefined ? '–' : show[chart.kind](point[line.key]!)}
                                    </td>
                                ))}
                            </tr>
                        ))}
                </tbody>
            </table>
        </details>
    );
}

const FRAMES = {
    hour: later('Hour'),
    day: later('Day'),
    week: later('Week'),
    month: later('Month'),
    year: later('Year'),
} as const;
const LINES: Record<'node' | 'guest', () => Chart[]> = {
    node: () => [
        {
            title: t('Processor'),
            kind: 'share',
            lines: [
                { key: 'cpu', title: t('busy') },
                { key: 'iowait', title: t('I/O wait') },
            ],
        },
        {
            title: t('Memory'),
            kind: 'bytes',
            lines: [
                { key: 'memused', title: t('used') },
                { key: 'memtotal', title: t('total') },
            ],
        },
        { title: t('Load'), kind: 'number', lines: [{ key: 'loadavg', title: t('Load') }] },
        {
            title: t('Network'),
            kind: 'rate',
            lines: [
                { key: 'netin', title: t('in') },
                { key: 'netout', title: t('out') },
            ],
        },
    ],
    guest: () => [
        { title: t('Processor'), kind: 'share', lines: [{ key: 'cpu', title: t('busy') }] },
        {
            title: t('Memory'),
            kind: 'bytes',
            lines: [
                { key: 'mem', title: t('used') },
                { key: 'maxmem', title: t('total') },
            ],
        },
        {
            title: t('Network'),
            kind: 'rate',
            lines: [
                { key: 'netin', title: t('in') },
                { key: 'netout', title: t('out') },
            ],
        },
        {
            title: t('Disks'),
            kind: 'rate',
            lines: [
                { key: 'diskread', title: t('read') },
                { key: 'diskwrite', title: t('written') },
            ],
        },
    ],
};

/** Charts of /rrddata, which say so when nothing was recorded instead of staying blank. */
export function Charts({ of: kind, path }: { of: 'node' | 'guest'; path: string }) {
    const [timeframe, setFrame] = useState<keyof typeof FRAMES>('hour');
    const { data, error } = useLoad(
        () => call(`GET ${path}/rrddata`, { timeframe }) as Promise<Point[]>,
        [path, timeframe],
        60_000,
    );
    const points = (data ?? []).filter((point) => Object.keys(point).length > 1);
    return (
        <div class="charts">
            <div class="segments" role="group" aria-label={t('Period')}>
                {Object.entries(FRAMES).map(([name, text]) => (
                    <Button
                        key={name}
                        pressed={name === timeframe}
                        onClick={() => setFrame(name as keyof typeof FRAMES)}
                    >
                        {t(text)}
                    </Button>
                ))}
            </div>
            <Problem error={error} />
            {data !== undefined && points.length === 0 && (
                <p class="note">
                    {t('No statistics were recorded for this period. quorate-schedd samples them once a minute.')}
                </p>
            )}
            {points.length > 0 && (
                <div class="grid two">
                    {LINES[kind]().map((chart) => (
                        <Card key={chart.title} title={chart.title}>
                            <Plot chart={chart} data={points} />
                            <DataTable chart={chart} data={points} />
                        </Card>
                    ))}
                </div>
            )}
        </div>
    );
}
