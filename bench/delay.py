#!/usr/bin/env python3
"""delay.py PORT HOST:PORT MS: relays TCP from 127.0.0.1:PORT, and delays the responses by MS."""

import asyncio
import sys
import time

CHUNK_BYTES = 1 << 20


async def relay(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, delay_s: float) -> None:
    """Delays each chunk by itself, so that the delay does not limit the bandwidth."""
    chunks: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(maxsize=256)

    async def send() -> None:
        while (item := await chunks.get())[1]:
            await asyncio.sleep(item[0] - time.monotonic())
            writer.write(item[1])
            await writer.drain()
        writer.close()

    sender = asyncio.create_task(send())
    while chunk := await reader.read(CHUNK_BYTES):
        await chunks.put((time.monotonic() + delay_s, chunk))
    await chunks.put((0, b""))
    await sender


async def main() -> None:
    host, port = sys.argv[2].split(":")

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        responses, requests = await asyncio.open_connection(host, int(port), limit=CHUNK_BYTES)
        await asyncio.gather(
            relay(reader, requests, 0),
            relay(responses, writer, int(sys.argv[3]) / 1000),
            return_exceptions=True,
        )

    server = await asyncio.start_server(serve, "127.0.0.1", int(sys.argv[1]))
    await server.serve_forever()


asyncio.run(main())
