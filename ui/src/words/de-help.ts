/** Links to the guide. */
export const deHelp: Record<string, string> = {
    Help: 'Hilfe',
};
