"""Reads Parquet files for the program, which contains this module and _csv.py, and runs them in a child process.

sgd/data/parquet/python_process.hpp describes the transport. Requests and frames consist of fields between zero bytes:

    request                      frames of the response
    open PATH...                 the CSV header; FILE...; HASH CHANGED_MS SEGMENT_BYTES...; any warnings
    version                      HASH CHANGED_MS, as they are now
    sample KIND...               IS_COMPLETE IMPLIED_KIND...; chunks
    read SEGMENT THREADS KIND... chunks

There is a KIND for each column, which is empty if it is unknown. A chunk has three frames:
FILE FIRST_ROW ROW_COUNT COLUMN...; the values of these columns, whose KIND is "double"; and the other values as CSV.
Segments and samples depend only on the files, so that all nodes agree on them.
"""

import hashlib
import math
import os
import re
import socket
import struct
import threading
from collections import defaultdict, deque
from collections.abc import Callable, Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from fnmatch import fnmatchcase
from pathlib import PurePosixPath
from typing import NamedTuple

import pyarrow as pa
import pyarrow.parquet as pq
from pyarrow import fs

from ._csv import choose_kind, format_batch, format_header, has_infinity, is_supported, map_ahead

_DATA, _END, _INVALID, _UNREADABLE, _INACCESSIBLE = range(5)

_MIB = 1 << 20
_CONCURRENT_FILES = 8  # hides the latency of a bucket
_HASHED_BYTES = 16_384
_MAX_SEGMENTS = 16_384
_CHUNK_BYTES = 2 * _MIB
# The sample is like that of CSV files; see sample_table().
_MAX_COMPLETE_BYTES = 16 * _MIB
_SAMPLE_BYTES = 8 * _MIB
_SAMPLE_PLACES = 64
# A row group can be decoded only from its start. This bounds the rows that are decoded to spread the sample.
_MAX_SCANNED_BYTES = _SAMPLE_PLACES * _CHUNK_BYTES

# These formats list their current files in a log, which is in the directory of this name.
_TABLE_LOGS = {"_delta_log": "Delta Lake", ".hoodie": "Hudi"}

# pyarrow gives these answers of an object store neither a type nor an errno.
_BUCKET_REFUSAL = re.compile(
    r"Bucket '.*' not found|NO_SUCH_BUCKET|InvalidBucketName|ACCESS_DENIED|INVALID_ACCESS_KEY_ID"
    r"|SIGNATURE_DOES_NOT_MATCH|PERMISSION_DENIED|UNAUTHENTICATED|HTTP status (301|40[0134])"
)

Frames = Iterator[bytes | pa.Buffer]
Kinds = Mapping[str, str]


class FileError(Exception):
    """Names the file in which the cause of this exception arose."""


@contextmanager
def _blame(name: str) -> Iterator[None]:
    try:
        yield
    except Exception as error:
        raise FileError(name) from error


def _classify(error: BaseException) -> int:
    """Return the type of the frame that reports `error`."""
    if not isinstance(error, (OSError, MemoryError)):
        return _INVALID
    is_missing = isinstance(error, (FileNotFoundError, NotADirectoryError, PermissionError))
    return _INACCESSIBLE if is_missing or _BUCKET_REFUSAL.search(str(error)) else _UNREADABLE


class _ObservedFile:
    """Wraps an open file, and records whether a read has failed."""

    def __init__(self, source: pa.NativeFile) -> None:
        self._source, self.has_failed = source, False
        self.seek, self.tell, self.close, self.closed = source.seek, source.tell, source.close, False

    def read(self, size: int | None = None) -> bytes:
        try:
            return self._source.read(size)
        except OSError:
            self.has_failed = True
            raise


def _join(*fields: object) -> bytes:
    return os.fsencode("\0".join(map(str, fields)))


class File:
    """One Parquet file, as it was when it was opened. `name` is its path or its URL."""

    def __init__(self, filesystem: fs.FileSystem, name: str) -> None:
        self.name, self._filesystem, self._path = name, filesystem, name.split("://", 1)[-1]
        with _blame(name):
            self.size, self.changed_ns = self._stat()
            with self._open(pq.ParquetFile) as source:
                parquet = pq.ParquetFile(source)
                # The footer has the sizes and the ranges of the columns.
                source.seek(max(0, source.size() - _HASHED_BYTES))
                self.digest = hashlib.sha256(source.read()).digest()
            self.metadata = parquet.metadata
            self.types = {field.name: field.type for field in parquet.schema_arrow}

    def _stat(self) -> tuple[int, int]:
        info = self._filesystem.get_file_info(self._path)
        if not info.is_file:
            raise FileNotFoundError("no such file")
        return info.size, info.mtime_ns

    @contextmanager
    def _open(self, decode: Callable[[pa.NativeFile], object]) -> Iterator[pa.NativeFile]:
        """Open the file. pyarrow raises OSError for damaged content too, which this turns into ValueError.

        To tell the two apart, `decode` repeats the work on an observed file, which is too slow for every read.
        """
        with self._filesystem.open_input_file(self._path) as source:
            try:
                yield source
            except OSError:
                observed = _ObservedFile(source)
                try:
                    decode(pa.PythonFile(observed, mode="r"))
                except OSError as error:
                    if not observed.has_failed:
                        raise ValueError(str(error)) from error
                raise

    def refresh(self) -> "File":
        """Return the file as it is now."""
        with _blame(self.name):
            is_same = self._stat() == (self.size, self.changed_ns)
        return self if is_same else File(self._filesystem, self.name)

    def read(self, group: int, kinds: Kinds, batch_rows: int, is_whole: bool) -> Iterator[pa.RecordBatch]:
        """Yield the needed columns of a row group. If `is_whole`, fetch them at once, which takes fewer requests."""
        columns = [name for name, type_ in self.types.items() if _is_needed(kinds.get(name, "ignored"), type_)]

        def decode(source: pa.NativeFile, pre_buffer: bool = False) -> Iterator[pa.RecordBatch]:
            parquet = pq.ParquetFile(
                source,
                metadata=self.metadata,
                pre_buffer=pre_buffer,
                buffer_size=_MIB // 4,
                coerce_int96_timestamp_unit="us",  # nanoseconds overflow after the year 2262
                page_checksum_verification=True,
            )
            yield from parquet.iter_batches(batch_rows, [group], columns, use_threads=False)

        with _blame(self.name), self._open(lambda again: deque(decode(again), maxlen=0)) as source:
            missing_rows = self.metadata.row_group(group).num_rows
            for batch in decode(source, pre_buffer=is_whole):
                missing_rows -= len(batch)
                yield batch
            if missing_rows:
                raise ValueError(f"row group {group + 1} has another number of rows than the footer states")


def _compute_version(files: list[File]) -> tuple[int, int]:
    """Return a hash that is equal for copies of `files`, and the time of their last change in milliseconds."""
    digest = hashlib.sha256(b"".join(file.digest for file in files))
    return int(digest.hexdigest()[:16], 16), max(0, *(file.changed_ns // 10**6 for file in files))


def _is_needed(kind: str, type_: pa.DataType) -> bool:
    return kind != "ignored" if kind else is_supported(type_)


class Chunk(NamedTuple):
    """Consecutive rows of one file. Rows count from 1."""

    file: File
    first_row: int
    batch: pa.RecordBatch


class RowGroup(NamedTuple):
    """The smallest part of a file that can be read alone."""

    file: File
    number: int
    first_row: int
    rows: int

    @property
    def stored_bytes(self) -> int:
        """The group's share of the size of its file."""
        return math.ceil(self.file.size * self.rows / self.file.metadata.num_rows)

    @property
    def text_bytes(self) -> int:
        """An estimate of the size as CSV."""
        usual_field_bytes = 6
        metadata = self.file.metadata.row_group(self.number)
        return max(metadata.total_byte_size, usual_field_bytes * self.rows * metadata.num_columns)

    def read(self, kinds: Kinds, share: float = 1.0) -> Iterator[Chunk]:
        """Yield chunks from the start, until they have at least this `share` of the rows."""
        batch_rows = max(1000, _CHUNK_BYTES * self.rows // self.text_bytes)
        done = 0
        for batch in self.file.read(self.number, kinds, batch_rows, is_whole=share == 1):
            yield Chunk(self.file, self.first_row + done, batch)
            done += len(batch)
            if share * self.rows <= done < self.rows:
                break


def _list_row_groups(file: File) -> Iterator[RowGroup]:
    first_row = 1
    for number in range(file.metadata.num_row_groups):
        if rows := file.metadata.row_group(number).num_rows:
            yield RowGroup(file, number, first_row, rows)
            first_row += rows


def _list_bucket(url: str) -> tuple[fs.FileSystem, list[str]]:
    """Expand the URL of a file, a directory or a pattern by the rules of list_files() in the program."""
    scheme, pattern = url.rstrip("/").split("://", 1)
    filesystem, _ = fs.FileSystem.from_uri(f"{scheme}://{pattern.split('/')[0]}")
    root = re.sub(r"/[^/]*[*?[].*", "", pattern)
    if root == pattern and filesystem.get_file_info(root).is_file:
        return filesystem, [url]

    def is_selected(path: str) -> bool:
        names, wanted = path.split("/"), pattern.split("/")
        return len(names) >= len(wanted) and all(
            fnmatchcase(name, glob) and name.startswith((".", "_")) == glob.startswith((".", "_"))
            for name, glob in zip(names, wanted + ["*"] * len(names))
        )

    entries = filesystem.get_file_info(fs.FileSelector(root, allow_not_found=True, recursive=True))
    names = sorted(f"{scheme}://{entry.path}" for entry in entries if entry.is_file and is_selected(entry.path))
    if not names:
        raise FileNotFoundError("no such files")
    return filesystem, names


def _reject_versioned_table(filesystem: fs.FileSystem, file: str) -> None:
    """Raise ValueError if the file is in a table that also keeps the files of its earlier versions."""
    path = PurePosixPath(file.split("://", 1)[1] if "://" in file else os.path.abspath(file))
    root = next(parent for parent in path.parents if "=" not in parent.name)

    def list_names(directory: PurePosixPath) -> list[str]:
        try:
            return [entry.base_name for entry in filesystem.get_file_info(fs.FileSelector(str(directory)))]
        except OSError as error:
            if _classify(error) == _UNREADABLE:
                raise
            return []  # it may not exist, or the permissions may cover only the data

    formats = [_TABLE_LOGS[name] for name in list_names(root) if name in _TABLE_LOGS]
    if root.name == "data" and any(".metadata.json" in name for name in list_names(root.parent / "metadata")):
        formats.append("Iceberg")
    if formats:
        raise ValueError(f"the files of this {formats[0]} table may hold deleted rows; export it as plain Parquet")


def _format_chunk(chunk: Chunk, kinds: Kinds) -> list[bytes | pa.Buffer]:
    """Return the three frames of `chunk`."""
    columns, doubles = dict(zip(chunk.batch.schema.names, chunk.batch.columns)), {}
    for index, (name, kind) in enumerate(kinds.items()):
        if (column := columns.get(name)) is None:
            continue
        is_float = pa.types.is_floating(column.type)
        if kind == "double" and (is_float or pa.types.is_integer(column.type)) and not has_infinity(column):
            column = columns.pop(name).cast(pa.float64(), safe=False)
            doubles[index] = column.fill_null(math.nan) if column.null_count else column
        elif is_float and kind != "categorical":
            columns[name] = column.cast(pa.float64())  # the text must give the same number
    return [
        _join(chunk.file.name, chunk.first_row, len(chunk.batch), *doubles),
        pa.concat_arrays(doubles.values()).buffers()[1] if doubles else b"",
        format_batch(pa.record_batch(columns) if columns else chunk.batch.select([]), kinds),
    ]


def _format_chunks(chunks: Iterable[Chunk], kinds: Kinds, threads: int) -> Frames:
    def format_chunk(chunk: Chunk) -> list[bytes | pa.Buffer]:
        with _blame(chunk.file.name):
            return _format_chunk(chunk, kinds)

    for frames in map_ahead(format_chunk, chunks, threads):
        yield from frames


def _take_ends(chunk: Chunk, share: float) -> list[Chunk]:
    """Return a `share` of the rows of `chunk`, from its start and its end. The copies let its memory go."""
    count = math.ceil(share * len(chunk.batch) / 2)
    if 2 * count >= len(chunk.batch):
        return [chunk]

    def copy_rows(first: int) -> Chunk:
        columns = [pa.concat_arrays([column.slice(first, count)]) for column in chunk.batch.columns]
        return Chunk(chunk.file, chunk.first_row + first, pa.record_batch(columns, chunk.batch.schema.names))

    return [copy_rows(0), copy_rows(len(chunk.batch) - count)]


def _imply_kind(name: str, sample: list[pa.Array]) -> str:
    """Return the kind that the types of a column imply, or "" to let the program infer it from the values."""
    by_type = defaultdict(list)
    for values in sample:
        if not pa.types.is_null(values.type):
            by_type[values.type].append(values)
    kinds = {choose_kind(name, pa.chunked_array(arrays)) for arrays in by_type.values()}
    if kinds == {"numeric"}:  # the program recognizes ids and row numbers, if it has values to go by
        return "numeric" if all(values.null_count == len(values) for values in sample) else ""
    return next((kind for kind in ("categorical", "date") if kind in kinds), "")


class Table:
    """The files of one input. Each public method answers a request, and open() comes first."""

    def open(self, *paths: str) -> Frames:
        """Read the footers. The table has the columns of all files, except the unnamed index that pandas stores."""
        filesystem, names = _list_bucket(paths[0]) if "://" in paths[0] else (fs.LocalFileSystem(), paths)
        if len(paths) > 1:  # the files that an earlier reader has listed
            names = paths
        _reject_versioned_table(filesystem, names[0])
        with ThreadPoolExecutor(_CONCURRENT_FILES) as pool:
            files = self._files = list(pool.map(lambda name: File(filesystem, name), names))
        types = {name: type_ for file in files for name, type_ in file.types.items()}
        self._columns = [name for name in types if not name.startswith("__index_level_")]
        self._groups = [group for file in files for group in _list_row_groups(file)]
        step = len(self._groups) // _MAX_SEGMENTS + 1
        self._segments = [self._groups[first : first + step] for first in range(0, len(self._groups), step)]

        yield format_header(self._columns)
        yield _join(*names)
        yield _join(
            *_compute_version(files),
            *(sum(group.stored_bytes for group in segment) for segment in self._segments),
        )
        for name in self._columns:
            if not is_supported(types[name]):
                yield _join(f'column "{name}" is not read, because it has the type {types[name]}')
            elif lacking := [file.name for file in files if name not in file.types and file.metadata.num_rows]:
                yield _join(
                    f'column "{name}" is not in {len(lacking)} of {len(files)} files, such as {lacking[0]}; '
                    "its values count as missing there"
                )

    def version(self) -> Frames:
        """Look at the files again, so that the program can tell whether they have changed."""
        with ThreadPoolExecutor(_CONCURRENT_FILES) as pool:
            yield _join(*_compute_version(list(pool.map(File.refresh, self._files))))

    def sample(self, *declared: str) -> Frames:
        """Read all of a small table, or else parts of evenly spaced row groups, including the first and the last."""
        kinds, groups = dict(zip(self._columns, declared, strict=True)), self._groups
        is_complete = sum(group.text_bytes for group in groups) <= _MAX_COMPLETE_BYTES
        if not is_complete and len(groups) > _SAMPLE_PLACES:
            groups = [groups[(len(groups) - 1) * place // (_SAMPLE_PLACES - 1)] for place in range(_SAMPLE_PLACES)]
        total_bytes = sum(group.text_bytes for group in groups)
        scanned = min(1.0, _MAX_SCANNED_BYTES / total_bytes)
        kept = 1.0 if is_complete else _SAMPLE_BYTES / (scanned * total_bytes)

        def sample_group(group: RowGroup) -> list[Chunk]:
            return [end for chunk in group.read(kinds, scanned) for end in _take_ends(chunk, kept)]

        chunks = [chunk for part in map_ahead(sample_group, groups, _CONCURRENT_FILES) for chunk in part]
        values = defaultdict(list)
        for chunk in chunks:
            for name, column in zip(chunk.batch.schema.names, chunk.batch.columns):
                values[name].append(column)
        implied = {name: _imply_kind(name, values[name]) for name, kind in kinds.items() if not kind}
        yield _join(int(is_complete), *(implied.get(name, "") for name in kinds))
        yield from _format_chunks(chunks, kinds | implied, _CONCURRENT_FILES)

    def read(self, segment: str, threads: str, *given: str) -> Frames:
        """Read all rows of one segment."""
        kinds = dict(zip(self._columns, given, strict=True))
        chunks = (chunk for group in self._segments[int(segment)] for chunk in group.read(kinds))
        return _format_chunks(chunks, kinds, int(threads))


def _answer(table: Table, connection: socket.socket) -> None:
    def send(frame_type: int, content: bytes | pa.Buffer) -> None:
        connection.sendall(struct.pack("QQ", frame_type, len(content)))
        connection.sendall(content)

    # The program closes the connection if it needs no more rows.
    with suppress(ConnectionError), connection, connection.makefile("rb") as request:
        try:
            method, *arguments = os.fsdecode(request.read()).split("\0")
            for frame in getattr(table, method)(*arguments):
                send(_DATA, frame)
            send(_END, b"")
        except Exception as error:
            file, cause = (error, error.__cause__) if isinstance(error, FileError) else ("", error)
            reason = " ".join(str(cause).split()) or repr(cause)
            send(_classify(cause), _join(file, reason))


def serve() -> None:
    """Answer requests, each in its own thread, until the program ends."""
    control, table = socket.socket(fileno=1), Table()
    while descriptors := socket.recv_fds(control, 1, 1)[1]:
        threading.Thread(target=_answer, args=(table, socket.socket(fileno=descriptors[0])), daemon=True).start()
    os._exit(0)
