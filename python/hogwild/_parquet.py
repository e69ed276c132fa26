"""Reads Parquet files for the program, which contains this module and its imports, and runs them in a child process.

sgd/input/table/parquet/python_process.hpp describes the transport. Requests and frames consist of fields between zero bytes:

    request                           frames of the response
    open KEEPS_INDEX SIZES PATH...    a batch without rows; FILE...; HASH CHANGED_MS SEGMENT_BYTES...; any warnings
    version                           HASH CHANGED_MS, as they are now
    sample NEEDED                     IS_COMPLETE ALL_ROWS; chunks
    read SEGMENT NEEDED               chunks

SIZES has the fields of Sizes, between spaces. NEEDED has a 1 or a 0 for each column.
A chunk has two frames: FILE FIRST_ROW ROW_COUNT; and a batch with all columns.
Segments and samples depend only on the files, so that all nodes agree on them.
"""

import datetime
import hashlib
import json
import math
import os
import posixpath
import re
import socket
import struct
import threading
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from fnmatch import fnmatchcase
from functools import partial
from pathlib import PurePosixPath
from typing import NamedTuple

import pyarrow as pa
import pyarrow.parquet as pq
from pyarrow import fs

from ._arrow import Field, WriterType, encode_batch, find_writer_type, flatten_arrays, flatten_schema, is_nested
from ._spelling import find_spellings

# The types of the frames of a response. The last three report errors; see _classify().
_DATA, _END, _INVALID, _UNREADABLE, _INACCESSIBLE = range(5)

_MIB = 1 << 20
_CONCURRENT_FILES = 8  # hides the latency of a bucket
_HASHED_BYTES = 16_384
_TAIL_BYTES = 65_536  # holds the footer of most files
_INT96_UNIT = "us"  # nanoseconds overflow after the year 2262
_MAX_SEGMENTS = 16_384

# In smaller files and batches, a dictionary of strings saves less time than it takes to load pyarrow's kernels, and to
# pass on the dictionary with each batch.
_MIN_CODED_FILE_ROWS, _MIN_CODED_BATCH_ROWS = 100_000, 4096

_DOCUMENTATION = re.compile(r"(?i)/(readme|licen[sc]e)(\.md|\.rst|\.txt)?$")

# The names under which pandas and Dask store an index that has no name.
_PANDAS_INDEX_PREFIX, _DASK_INDEX = "__index_level_", "__null_dask_index__"

# These formats list their current files in a log, which is in the directory of this name.
_TABLE_LOGS = {"_delta_log": "Delta Lake", ".hoodie": "Hudi"}

# pyarrow gives these answers of an object store neither a type nor an errno.
_BUCKET_REFUSAL = re.compile(
    r"Bucket '.*' not found|NO_SUCH_BUCKET|InvalidBucketName|ACCESS_DENIED|INVALID_ACCESS_KEY_ID"
    r"|SIGNATURE_DOES_NOT_MATCH|PERMISSION_DENIED|UNAUTHENTICATED|HTTP status (301|40[0134])"
)

# The length of pandas' periods in months or in seconds, by their frequency, and the start of the period 0.
_PERIOD_MONTHS = {"M": 1, "Q-DEC": 3, "Y-DEC": 12, "A-DEC": 12}
_PERIOD_SECONDS = {"s": (1, 0), "min": (60, 0), "h": (3600, 0), "D": (86_400, 0), "W-SUN": (604_800, -864_000)}

Frames = Iterator[bytes]


class Sizes(NamedTuple):
    """The sizes by which the program reads and samples CSV files; see sgd/rows/io/input_sizes.hpp."""

    chunk_bytes: int
    max_complete_bytes: int
    sample_places: int
    bytes_per_place: int

    @property
    def batch_bytes(self) -> int:
        """The size of a batch as CSV. It exceeds that of a chunk, because each batch costs time in Python."""
        return 2 * self.chunk_bytes


class FileError(Exception):
    """Names the file in which the cause of this exception arose."""


@contextmanager
def _blame(name: str) -> Iterator[None]:
    """Wrap any exception of the block in a FileError for the file `name`."""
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
    """Return the content of a frame: `fields` as text, separated by zero bytes."""
    return os.fsencode("\0".join(map(str, fields)))


def _convert_periods(ordinals: pa.Array, frequency: str) -> pa.Array:
    """Return the starts of pandas' periods, as for a DataFrame."""

    def find_start(ordinal: int) -> int:
        """Return the start of the period with this number, in seconds since 1970."""
        if frequency in _PERIOD_SECONDS:
            length, origin = _PERIOD_SECONDS[frequency]
            return ordinal * length + origin
        years, month = divmod(ordinal * _PERIOD_MONTHS[frequency], 12)
        return (datetime.date(1970 + years, month + 1, 1) - datetime.date(1970, 1, 1)).days * 86_400

    # Python is slow, so convert each distinct period only once.
    codes = ordinals.dictionary_encode()
    return pa.array(map(find_start, codes.dictionary.to_pylist()), pa.timestamp("s")).take(codes.indices)


class Column(NamedTuple):
    """A column of one file, with all that its writer has recorded about it."""

    type_name: str
    field: Field | None  # None if the program cannot read it
    restore: Callable[[pa.Array], pa.Array] = lambda array: array  # converts a decoded array to the type of `field`


def _find_pandas_categories(metadata: dict[bytes, bytes]) -> set[str]:
    """Return the names of the columns that pandas has marked as categorical in the `metadata` of a file."""
    try:
        columns = json.loads(metadata[b"pandas"])["columns"]
        return {column["field_name"] for column in columns if column["pandas_type"] == "categorical"}
    except (ValueError, KeyError, TypeError):  # these metadata are optional, and any program may write them
        return set()


def _describe_period_column(field: pa.Field) -> Column:
    """Describe a column of pandas' periods, which the program reads as the times at which they start."""
    frequency = json.loads(field.metadata[b"ARROW:extension:metadata"])["freq"]
    if frequency not in _PERIOD_MONTHS | _PERIOD_SECONDS:
        return Column(f"period[{frequency}]", field=None)

    starts = Field.create(field.with_type(pa.timestamp("s")), WriterType.TIME)
    return Column("period", starts, restore=lambda array: _convert_periods(array, frequency))


def _describe_columns(parquet: pq.ParquetFile, schema: pa.Schema) -> dict[str, Column]:
    """Return the columns of a file's flat `schema` by name, using the metadata where the types are ambiguous."""
    stored = {column.path: column for column in parquet.schema}
    metadata = parquet.metadata.metadata or {}
    categories = _find_pandas_categories(metadata)

    def describe(field: pa.Field) -> Column:
        name, type_ = field.name, field.type
        if name in stored and stored[name].converted_type == "INTERVAL":
            return Column("interval", field=None)

        writer_type = find_writer_type(type_)
        if writer_type is None:
            return Column(str(type_), field=None)
        if name in categories:
            writer_type = WriterType.CATEGORY

        # Spark, Hive and Impala store instants in UTC as INT96. Only Arrow's own schema can declare local times.
        is_int96 = name in stored and stored[name].physical_type == "INT96"
        if is_int96 and b"ARROW:schema" not in metadata:
            utc = pa.timestamp(type_.unit, "UTC")
            return Column(str(utc), Field.create(field.with_type(utc), writer_type), lambda array: array.cast(utc))

        if (field.metadata or {}).get(b"ARROW:extension:name") == b"pandas.period":
            return _describe_period_column(field)
        return Column(str(type_), Field.create(field, writer_type))

    return {field.name: describe(field) for field in schema}


def _flatten(batch: pa.RecordBatch) -> pa.RecordBatch:
    return pa.record_batch(list(flatten_arrays(batch.columns)), flatten_schema(batch.schema).names)


def _validate_strings(batch: pa.RecordBatch) -> None:
    """Raise ValueError if a column of strings is not UTF-8, which Parquet's writers need not check."""
    for name, column in zip(batch.schema.names, batch.columns, strict=True):
        try:
            if "string" in str(column.type):  # also in dictionaries and lists
                column.validate(full=True)
        except pa.ArrowInvalid as error:
            advice = "decode it, and write the file again"
            raise ValueError(f'column "{name}" has text that is not UTF-8; {advice} ({error})') from error


def _list_infos(filesystem: fs.FileSystem, names: Sequence[str]) -> list[fs.FileInfo | None]:
    """Return the sizes and times of several files in a bucket, which takes one request per 1,000 files.

    Return None for each file that must be looked at by itself.
    """
    if len(names) == 1 or "://" not in names[0]:
        return [None] * len(names)

    paths = [name.split("://", 1)[1] for name in names]
    entries = filesystem.get_file_info(
        fs.FileSelector(posixpath.commonpath(paths), allow_not_found=True, recursive=True)
    )
    return list(map({entry.path: entry for entry in entries}.get, paths))


class File:
    """One Parquet file, as it was when it was opened. `name` is its path or its URL, and `info` is from a listing."""

    def __init__(self, filesystem: fs.FileSystem, name: str, info: fs.FileInfo | None) -> None:
        self.name, self.filesystem, self._path = name, filesystem, name.split("://", 1)[-1]
        self._stored_names: dict[str, str] = {}  # of the columns that respell() has renamed
        with _blame(name):
            self.size, self.changed_ns = self._stat(info)
            with self._open(pq.ParquetFile) as source:
                # Hashing the end of the file suffices, because the footer has the sizes and the ranges of the columns.
                source.seek(max(0, source.size() - _TAIL_BYTES))
                tail = source.read()
                self.digest = hashlib.sha256(tail[-_HASHED_BYTES:]).digest()

                # A file ends with its footer, the length of that in 4 bytes, and 4 magic bytes.
                has_footer = int.from_bytes(tail[-8:-4], "little") + 8 <= len(tail)
                footer = pa.BufferReader(tail) if has_footer else source
                parquet = pq.ParquetFile(footer, coerce_int96_timestamp_unit=_INT96_UNIT)

            self.metadata = parquet.metadata
            self.schema = flatten_schema(parquet.schema_arrow)
            self.columns = _describe_columns(parquet, self.schema)
            self.rows = sum(self.metadata.row_group(i).num_rows for i in range(self.metadata.num_row_groups))

    def _stat(self, listed: fs.FileInfo | None) -> tuple[int, int]:
        info = listed or self.filesystem.get_file_info(self._path)
        if not info.is_file:
            raise FileNotFoundError("no such file")
        return info.size, info.mtime_ns

    @contextmanager
    def _open(self, decode: Callable[[pa.NativeFile], object]) -> Iterator[pa.NativeFile]:
        """Open the file for a block that decodes it. Raise OSError if reading fails, and ValueError if it is damaged.

        pyarrow raises OSError in both cases. To tell them apart after a failure, `decode` repeats the work of the
        block through a wrapper that records failed reads. That wrapper is too slow to use all the time.
        """
        with self.filesystem.open_input_file(self._path) as source:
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

    def respell(self, known: Collection[str]) -> None:
        """Spell the names of the columns like the `known` names, which earlier files have."""
        if all(name in known for name in self.columns):
            return
        spellings = find_spellings(self.columns, known)
        self._stored_names = {name: stored for stored, name in spellings.items()}
        self.schema = pa.schema(field.with_name(spellings.get(field.name, field.name)) for field in self.schema)
        for stored, name in spellings.items():
            column = self.columns.pop(stored)
            self.columns[name] = column._replace(field=column.field and column.field.with_name(name))

    def refresh(self, info: fs.FileInfo | None) -> "File":
        """Return the file as it is now."""
        with _blame(self.name):
            is_same = self._stat(info) == (self.size, self.changed_ns)
        return self if is_same else File(self.filesystem, self.name, info)

    def _list_coded_strings(self, group: int, names: Collection[str], batch_rows: int) -> list[str]:
        """Return those of the stored columns `names` that a row group has as codes for a few strings.

        Passing on the codes is several times as fast as expanding the strings, validating them and looking them up.
        """
        metadata = self.metadata.row_group(group)
        if self.rows < _MIN_CODED_FILE_ROWS or min(batch_rows, metadata.num_rows) < _MIN_CODED_BATCH_ROWS:
            return []

        def is_coded(column: pq.ColumnChunkMetaData) -> bool:
            # A string that is not coded takes 4 bytes for its length alone.
            is_small = column.total_uncompressed_size < 4 * column.num_values
            return column.physical_type == "BYTE_ARRAY" and column.has_dictionary_page and is_small

        string_types = pa.string(), pa.large_string(), pa.string_view()
        fields = (field for field in self.schema if field.type in string_types and not is_nested(field))
        strings = {self._stored_names.get(field.name, field.name) for field in fields}.intersection(names)
        columns = map(metadata.column, range(metadata.num_columns))
        return [column.path_in_schema for column in columns if column.path_in_schema in strings and is_coded(column)]

    def read(self, group: int, needed: set[str], batch_rows: int, is_whole: bool) -> Iterator[pa.RecordBatch]:
        """Yield the needed columns of a row group. If `is_whole`, fetch them all together, using fewer requests."""
        # pyarrow takes "a.b" for a path, and returns the struct `a` with only the requested fields.
        names = [name for name, column in self.columns.items() if name in needed and column.field]
        columns = {self._stored_names.get(name, name): name for name in names}
        has_structs = any(is_nested(field) for field in self.schema if field.name in needed)

        def decode(source: pa.NativeFile, pre_buffer: bool = False) -> Iterator[pa.RecordBatch]:
            parquet = pq.ParquetFile(
                source,
                metadata=self.metadata,
                read_dictionary=self._list_coded_strings(group, columns, batch_rows),
                pre_buffer=pre_buffer,
                buffer_size=_MIB // 4,
                coerce_int96_timestamp_unit=_INT96_UNIT,
                page_checksum_verification=True,
            )
            yield from parquet.iter_batches(batch_rows, [group], list(columns), use_threads=False)

        def decode_and_discard(source: pa.NativeFile) -> None:
            for _ in decode(source):
                pass

        with _blame(self.name), self._open(decode_and_discard) as source:
            missing_rows = self.metadata.row_group(group).num_rows
            for batch in decode(source, pre_buffer=is_whole):
                missing_rows -= len(batch)
                flat = _flatten(batch) if has_structs and columns else batch
                _validate_strings(flat)
                is_respelled = self._stored_names and columns
                yield (
                    flat.rename_columns([columns.get(name, name) for name in flat.schema.names])
                    if is_respelled
                    else flat
                )
            if missing_rows:
                raise ValueError(f"row group {group + 1} does not have the number of rows recorded in the footer")


def _compute_version(files: list[File]) -> tuple[int, int]:
    """Return a hash that is equal for copies of `files`, and the time of their last change in milliseconds."""
    digest = hashlib.sha256(b"".join(file.digest for file in files))
    return int(digest.hexdigest()[:16], 16), max(0, *(file.changed_ns // 10**6 for file in files))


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
        return math.ceil(self.file.size * self.rows / self.file.rows)

    @property
    def text_bytes(self) -> int:
        """An estimate of the size as CSV."""
        usual_field_bytes = 6
        metadata = self.file.metadata.row_group(self.number)
        return max(metadata.total_byte_size, usual_field_bytes * self.rows * metadata.num_columns)

    def read(self, needed: set[str], batch_bytes: int, share: float = 1.0) -> Iterator[Chunk]:
        """Yield chunks from the start, until they have at least this `share` of the rows."""
        min_rows = min(1000, batch_bytes // 128)  # a wide table has a high cost per batch
        batch_rows = max(min_rows, batch_bytes * self.rows // max(1, self.text_bytes))
        done = 0
        for batch in self.file.read(self.number, needed, batch_rows, is_whole=share == 1):
            yield Chunk(self.file, self.first_row + done, batch)
            done += len(batch)
            # After the last row, let File.read() finish, so that it checks the number of rows.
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
    root = re.sub(r"/[^/]*[*?[].*", "", pattern)  # the directories before the first wildcard
    if root == pattern and filesystem.get_file_info(root).is_file:
        return filesystem, [url]

    def matches(name: str, glob: str) -> bool:
        """Match one component of a path. A hidden name, such as _SUCCESS, needs a glob that is hidden too."""
        hidden = (".", "_")
        return fnmatchcase(name, glob) and name.startswith(hidden) == glob.startswith(hidden)

    def is_selected(path: str) -> bool:
        """Return True if the pattern matches `path`, or a directory above it."""
        names, globs = path.split("/"), pattern.split("/")
        extra_depth = len(names) - len(globs)
        return extra_depth >= 0 and all(map(matches, names, globs + ["*"] * extra_depth))

    entries = filesystem.get_file_info(fs.FileSelector(root, allow_not_found=True, recursive=True))
    names = sorted(f"{scheme}://{entry.path}" for entry in entries if entry.is_file and is_selected(entry.path))
    if not names:
        raise FileNotFoundError("no such files")
    return filesystem, [name for name in names if not _DOCUMENTATION.search(name)] or names


def _reject_versioned_table(filesystem: fs.FileSystem, file: str) -> None:
    """Raise ValueError if the file is in a table that also keeps the files of its earlier versions."""
    path = PurePosixPath(file.split("://", 1)[1] if "://" in file else os.path.abspath(file))
    # The table's directory is above its partition directories, which have names such as year=2024.
    root = next(parent for parent in path.parents if "=" not in parent.name)

    def list_names(directory: PurePosixPath) -> list[str]:
        try:
            return [entry.base_name for entry in filesystem.get_file_info(fs.FileSelector(str(directory)))]
        except OSError as error:
            if _classify(error) == _UNREADABLE:
                raise
            return []  # the directory may not exist, or the permissions may cover only the data

    formats = [_TABLE_LOGS[name] for name in list_names(root) if name in _TABLE_LOGS]
    if root.name == "data" and any(".metadata.json" in name for name in list_names(root.parent / "metadata")):
        formats.append("Iceberg")
    if formats:
        raise ValueError(f"the files of this {formats[0]} table may hold deleted rows; export it as plain Parquet")


def _take_ends(chunk: Chunk, share: float) -> list[Chunk]:
    """Return a `share` of the rows of `chunk`, from its start and its end.

    The rows are copied, because slices would keep the whole chunk in memory.
    """
    count = math.ceil(share * len(chunk.batch) / 2)
    if 2 * count >= len(chunk.batch) or not chunk.batch.num_columns:
        return [chunk]

    def copy_rows(first: int) -> Chunk:
        columns = [pa.concat_arrays([column.slice(first, count)]) for column in chunk.batch.columns]
        return Chunk(chunk.file, chunk.first_row + first, pa.record_batch(columns, chunk.batch.schema.names))

    return [copy_rows(0), copy_rows(len(chunk.batch) - count)]


def _choose_sampled_groups(groups: list[RowGroup], sizes: Sizes) -> list[RowGroup]:
    """Return the row groups to sample: evenly spaced ones, including the first and the last.

    If a file has a column or a column type that does not occur in these groups, its first group is added.
    Small files are followed by their neighbours, so that the sample has its full size.
    """
    places = sizes.sample_places
    if len(groups) <= places:
        return groups
    chosen = {(len(groups) - 1) * place // (places - 1) for place in range(places)}

    def list_types(index: int) -> set[tuple[str, str]]:
        return {(name, column.type_name) for name, column in groups[index].file.columns.items()}

    seen = set().union(*map(list_types, chosen))
    for index, group in enumerate(groups):
        starts_file = group.first_row == 1
        has_room = len(chosen) < 2 * places
        if starts_file and has_room and not list_types(index) <= seen:
            chosen.add(index)
            seen |= list_types(index)

    if groups[0].file is not groups[-1].file:
        chosen = {index for start in chosen for index in _fill_place(groups, start, sizes.bytes_per_place)}
    return [groups[index] for index in sorted(chosen)]


def _fill_place(groups: list[RowGroup], start: int, place_bytes: int) -> range:
    """Return the indices of enough row groups from `start` on to fill one place of the sample."""
    end, missing_bytes = start, place_bytes
    while end < len(groups) and missing_bytes > 0:
        missing_bytes -= groups[end].text_bytes
        end += 1
    return range(start, end)


def _open_files(paths: tuple[str, ...]) -> list[File]:
    """Read the footers of local files, or of files in a bucket. A single URL may name a directory or a pattern."""
    filesystem, names = _list_bucket(paths[0]) if "://" in paths[0] else (fs.LocalFileSystem(), paths)
    if len(paths) > 1:  # an earlier reader has already listed the files
        names = paths
    _reject_versioned_table(filesystem, names[0])

    with ThreadPoolExecutor(_CONCURRENT_FILES) as pool:
        return list(pool.map(partial(File, filesystem), names, _list_infos(filesystem, names)))


def _describe_column_problem(name: str, files: list[File]) -> str | None:
    """Return a warning if the column `name` is unreadable or missing in some of the `files`."""
    for file in files:
        if name in file.columns and not file.columns[name].field:
            return f'column "{name}" is not read, because it has the type {file.columns[name].type_name}'

    lacking = [file.name for file in files if name not in file.columns and file.rows]
    if not lacking:
        return None
    return (
        f'column "{name}" is absent from {len(lacking)} of {len(files)} files (for example, {lacking[0]}); '
        "its values are treated as missing in those files"
    )


def _list_warnings(fields: list[pa.Field], files: list[File]) -> Iterator[str]:
    """Yield a warning for each column with a problem. Nested fields often vary between files, and share one warning."""
    nested = []
    for field in fields:
        if warning := _describe_column_problem(field.name, files):
            if is_nested(field):
                nested.append(warning)
            else:
                yield warning

    if len(nested) > 1:
        yield f"{nested[0]} (in all, {len(nested)} nested fields are missing or unreadable in some files)"
    else:
        yield from nested


class Table:
    """The files of one input. Each public method answers a request, and open() comes first."""

    def open(self, keeps_index: str, sizes: str, *paths: str) -> Frames:
        """Read the footers, and yield the columns, the files, the version with the segments, and any warnings."""
        self._sizes = Sizes(*map(int, sizes.split()))
        self._files = _open_files(paths)

        # The table has the columns of all files, except an unnamed index. If a column is absent
        # from a batch, its null field is used instead.
        by_name: dict[str, pa.Field] = {}
        for file in self._files:
            file.respell(by_name)
            by_name.update(zip(file.schema.names, file.schema))
        dropped = _PANDAS_INDEX_PREFIX if keeps_index == "1" else (_PANDAS_INDEX_PREFIX, _DASK_INDEX)
        fields = [field for name, field in by_name.items() if not name.startswith(dropped)]
        self._null_fields = {
            field.name: Field.create(field.with_type(pa.null()), WriterType.UNKNOWN) for field in fields
        }

        # A segment is one row group, or several if there are too many. A table without rows has one empty segment.
        self._groups = [group for file in self._files for group in _list_row_groups(file)]
        step = len(self._groups) // _MAX_SEGMENTS + 1
        self._segments = [self._groups[first : first + step] for first in range(0, len(self._groups), step)] or [[]]
        segment_bytes = [sum(group.stored_bytes for group in segment) for segment in self._segments]

        yield self._encode(n_rows=0, columns={}, arrays={})
        yield _join(*(file.name for file in self._files))
        yield _join(*_compute_version(self._files), *segment_bytes)
        yield from map(_join, _list_warnings(fields, self._files))

    def version(self) -> Frames:
        """Look at the files again, so that the program can tell whether they have changed."""
        infos = _list_infos(self._files[0].filesystem, [file.name for file in self._files])
        with ThreadPoolExecutor(_CONCURRENT_FILES) as pool:
            yield _join(*_compute_version(list(pool.map(File.refresh, self._files, infos))))

    def sample(self, flags: str) -> Frames:
        """Read all of a small table, or else parts of evenly spaced row groups, including the first and the last."""
        needed, sizes = self._select(flags), self._sizes
        is_complete = sum(group.text_bytes for group in self._groups) <= sizes.max_complete_bytes
        groups = self._groups if is_complete else _choose_sampled_groups(self._groups, sizes)

        # A group can be decoded only from its start. Decode a bounded share of each, and keep a share of these rows.
        total_bytes = max(1, sum(group.text_bytes for group in groups))
        scanned_share = min(1.0, sizes.sample_places * sizes.batch_bytes / total_bytes)
        kept_share = 1.0 if is_complete else sizes.sample_places * sizes.bytes_per_place / (scanned_share * total_bytes)

        def sample_group(group: RowGroup) -> list[Chunk]:
            chunks = group.read(needed, sizes.batch_bytes, scanned_share)
            return [end for chunk in chunks for end in _take_ends(chunk, kept_share)]

        # Each thread needs its own memory for decoding, so more threads than cores pay only if they wait for a bucket.
        is_in_bucket = "://" in self._files[0].name
        n_threads = _CONCURRENT_FILES if is_in_bucket else min(_CONCURRENT_FILES, len(os.sched_getaffinity(0)))

        yield _join(int(is_complete), sum(group.rows for group in self._groups))
        with ThreadPoolExecutor(n_threads) as pool:
            yield from self._encode_chunks(chunk for chunks in pool.map(sample_group, groups) for chunk in chunks)

    def read(self, segment: str, flags: str) -> Frames:
        """Read all rows of one segment."""
        needed, groups = self._select(flags), self._segments[int(segment)]
        return self._encode_chunks(chunk for group in groups for chunk in group.read(needed, self._sizes.batch_bytes))

    def _select(self, flags: str) -> set[str]:
        """Return the names of the needed columns. `flags` has a 1 or a 0 for each column of the table."""
        return {name for name, flag in zip(self._null_fields, flags, strict=True) if flag == "1"}

    def _encode(self, n_rows: int, columns: dict[str, Column], arrays: dict[str, pa.Array]) -> bytes:
        """Return a batch with all columns of the table, from the `columns` of one file and their decoded `arrays`."""
        fields = [columns[name].field if name in arrays else null for name, null in self._null_fields.items()]
        restored = (columns[name].restore(arrays[name]) if name in arrays else None for name in self._null_fields)
        return b"".join(encode_batch(n_rows, fields, restored))

    def _encode_chunks(self, chunks: Iterable[Chunk]) -> Frames:
        """Yield the frames of `chunks`. A table without rows still has a chunk, which shows its columns."""
        if not self._groups:
            yield _join(self._files[0].name, 1, 0)
            yield self._encode(n_rows=0, columns={}, arrays={})

        for file, first_row, batch in chunks:
            with _blame(file.name):
                encoded = self._encode(len(batch), file.columns, dict(zip(batch.schema.names, batch.columns)))
            yield _join(file.name, first_row, len(batch))
            yield encoded


def _answer(table: Table, connection: socket.socket) -> None:
    """Read one request from `connection`, call the method of `table` that it names, and send the frames or an error."""

    def send(frame_type: int, content: bytes) -> None:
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
    # Standard output is a socket, on which the program passes the descriptor of a new connection for each request.
    control = socket.socket(fileno=1)
    table = Table()
    while True:
        _, descriptors, _, _ = socket.recv_fds(control, bufsize=1, maxfds=1)
        if not descriptors:
            os._exit(0)  # does not wait for threads that are still reading

        connection = socket.socket(fileno=descriptors[0])
        threading.Thread(target=_answer, args=(table, connection), daemon=True).start()
