#!/usr/bin/env python3
"""Writes a snapshot of an archive to a file, as `flotilla-archiver export` does: read_snapshot.py ARCHIVE SNAPSHOT_ID OUTPUT

It checks points 1 to 4 of docs/internals/archive-format.md, and that pieces hold whole entries. The file is there only when everything
was right.
"""
import base64
import json
import os
import pathlib
import sqlite3
import struct
import sys
import zlib

APPLICATION_ID = 0x464C5441
PIECE_MAX = (16 << 20) + (64 << 10)
# kind, length of the body, index, term, time, CRC32C of the body, CRC32C of the header before this field
ENTRY_HEADER = struct.Struct("<B3xIQQQII")


def check(condition, message):
    if not condition:
        sys.exit(message)  # on standard error, with status 1


def unpack(piece):
    """The bytes of a piece, if they are those that were archived."""
    place = "piece %d" % piece["number"]
    check(0 <= piece["rawBytes"] <= PIECE_MAX, place + " has an impossible length")
    stream = zlib.decompressobj()
    try:
        raw = stream.decompress(piece["data"], piece["rawBytes"] + 1)
    except zlib.error as error:
        sys.exit("%s can't be decompressed: %s" % (place, error))
    check(stream.eof and not stream.unused_data and len(raw) == piece["rawBytes"], place + " has another length")
    check(zlib.crc32(raw) == piece["checksum"], "the checksum of %s is wrong" % place)
    return raw


def entries(raw):
    """The indexes of encoded entries."""
    offset = 0
    while offset < len(raw):
        check(offset + ENTRY_HEADER.size <= len(raw), "an entry is cut off")
        kind, length, index, term, time, _, _ = ENTRY_HEADER.unpack_from(raw, offset)
        offset += ENTRY_HEADER.size + length
        check(offset <= len(raw), "entry %d is cut off" % index)
        yield index


def row_checksum(row):
    plain = {name: row[name] for name in row.keys() if name != "id"}
    plain["rowChecksum"] = 0
    plain["machineConfiguration"] = base64.b64encode(row["machineConfiguration"]).decode()
    if plain["seconds"] == int(plain["seconds"]):
        plain["seconds"] = int(plain["seconds"])
    text = json.dumps(plain, sort_keys=True, separators=(",", ":"), ensure_ascii=False)
    return zlib.crc32(text.encode())


def read(database, number, output):
    row = database.execute("SELECT * FROM snapshot WHERE id = ?", (number,)).fetchone()
    check(row is not None, "there is no snapshot %d" % number)
    check(row_checksum(row) == row["rowChecksum"], "the checksum of the row is wrong")
    checksum, chunks, count, last = 0, 0, 0, 0
    bytes_of = {"file": 0, "entries": 0}
    pieces = database.execute("SELECT * FROM snapshotChunk WHERE snapshot = ? ORDER BY number", (number,))
    for piece in pieces:
        check(piece["number"] == chunks, "piece %d is missing" % chunks)
        check(piece["kind"] == "entries" or not bytes_of["entries"], "the file goes on behind entries")
        raw = unpack(piece)
        if piece["kind"] == "entries":
            for index in entries(raw):
                check(last < index <= row["logIndex"], "entry %d has no place there" % index)
                count, last = count + 1, index
        chunks += 1
        bytes_of[piece["kind"]] += len(raw)
        checksum = zlib.crc32(raw, checksum)
        output.write(raw)
    check(chunks == row["chunks"], "the last pieces are missing")
    check(bytes_of["file"] == row["fileBytes"], "the file has another length")
    check(bytes_of["entries"] == row["entryBytes"] and count == row["entryCount"], "the entries are others")
    check(checksum == row["checksum"], "the checksum of the snapshot is wrong")


def main(archive, number, path):
    check(os.path.exists(archive), "there is no archive " + archive)
    database = sqlite3.connect(pathlib.Path(archive).absolute().as_uri() + "?mode=ro", uri=True, isolation_level=None)
    database.row_factory = sqlite3.Row
    try:
        database.execute("BEGIN")  # one read transaction: nothing is pruned in between
        identity = database.execute("PRAGMA application_id").fetchone()[0]
        check(identity == APPLICATION_ID, archive + " is no archive")
        versions = {version for version, in database.execute("SELECT identifier FROM grdb_migrations")}
        check(versions == {"1"}, archive + " was made by another version")
        try:
            with open(path + ".tmp", "wb") as output:
                read(database, number, output)
                output.flush()
                os.fsync(output.fileno())
            os.replace(path + ".tmp", path)
        finally:
            if os.path.exists(path + ".tmp"):
                os.remove(path + ".tmp")
    except sqlite3.Error as error:
        sys.exit("%s: %s" % (archive, error))
    finally:
        database.close()


if __name__ == "__main__":
    if len(sys.argv) != 4:
        print("usage: read_snapshot.py ARCHIVE SNAPSHOT_ID OUTPUT", file=sys.stderr)
        sys.exit(2)
    main(sys.argv[1], int(sys.argv[2]), sys.argv[3])
