"""Extracts archives with libarchive, the library of bsdtar, and with Python's tarfile: many archives in one process.

Reads `ARCHIVE<tab>FOLDER` lines. Extracts into FOLDER/bsdtar and FOLDER/python, and answers with a line that holds the
error of each, separated by a tab.
"""

import ctypes
import ctypes.util
import os
import signal
import sys
import tarfile

lib = ctypes.CDLL(ctypes.util.find_library("archive") or "libarchive.so.13")
for function in ("archive_read_new", "archive_write_disk_new", "archive_entry_pathname", "archive_error_string"):
    getattr(lib, function).restype = ctypes.c_void_p
    getattr(lib, function).argtypes = [ctypes.c_void_p] if "new" not in function else []
lib.archive_entry_pathname.restype = ctypes.c_char_p
lib.archive_error_string.restype = ctypes.c_char_p
for function in ("support_format_tar", "support_format_empty", "free", "close"):
    getattr(lib, "archive_read_" + function).argtypes = [ctypes.c_void_p]
lib.archive_write_free.argtypes = [ctypes.c_void_p]
lib.archive_read_open_filename.argtypes = [ctypes.c_void_p, ctypes.c_char_p, ctypes.c_size_t]
lib.archive_read_next_header.argtypes = [ctypes.c_void_p, ctypes.POINTER(ctypes.c_void_p)]
lib.archive_read_extract2.argtypes = [ctypes.c_void_p] * 3
lib.archive_write_disk_set_options.argtypes = [ctypes.c_void_p, ctypes.c_int]
lib.archive_entry_copy_pathname.argtypes = [ctypes.c_void_p, ctypes.c_char_p]

EOF, OK, RETRY, FATAL = 1, 0, -10, -30
# No writing through links, to `..` or to absolute paths, as in bsdtar.
SECURE = 0x100 | 0x200 | 0x10000


def with_libarchive(archive):
    reader, writer = lib.archive_read_new(), lib.archive_write_disk_new()
    lib.archive_read_support_format_tar(reader)
    lib.archive_read_support_format_empty(reader)
    lib.archive_write_disk_set_options(writer, SECURE)
    entry, problem = ctypes.c_void_p(), ""
    status = lib.archive_read_open_filename(reader, archive.encode(), 10240)
    if status < OK:
        problem = str(lib.archive_error_string(reader))
    while status > FATAL:
        status = lib.archive_read_next_header(reader, ctypes.byref(entry))
        if status < OK:
            problem = problem or str(lib.archive_error_string(reader))
        if status in (EOF, FATAL):
            break
        if status == RETRY:
            continue
        path = lib.archive_entry_pathname(entry)
        if path and path.startswith(b"/"):
            lib.archive_entry_copy_pathname(entry, path.lstrip(b"/") or b".")
        status = lib.archive_read_extract2(reader, entry, writer)
        if status < OK:
            problem = problem or str(lib.archive_error_string(reader))
    lib.archive_write_free(writer)
    lib.archive_read_free(reader)
    return problem


# An owner that the system refuses says nothing about the content.
tarfile.TarFile.chown = lambda *_, **__: None


def with_python(archive):
    with tarfile.open(archive, "r:", errorlevel=1) as tar:
        tar.extractall(".", filter="tar")
    return ""


def extract(function, archive, folder):
    os.mkdir(folder)
    os.chdir(folder)
    # Opening a FIFO waits for a writer.
    signal.alarm(10)
    try:
        problem = function(archive)
    except Exception as error:
        problem = repr(error)
    signal.alarm(0)
    return problem.replace("\t", " ").replace("\n", " ")


def stop(_signal, _frame):
    raise TimeoutError


signal.signal(signal.SIGALRM, stop)
for line in sys.stdin:
    archive, folder = line.rstrip("\n").split("\t")
    problems = [extract(with_libarchive, archive, folder + "/bsdtar"), extract(with_python, archive, folder + "/python")]
    os.chdir("/")
    print("\t".join(problems), flush=True)
