package artifact

import (
	"bytes"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// rawFile is a file descriptor. An os.File for each of many small files would slow down unpacking by a tenth.
type rawFile int

func (f rawFile) Write(p []byte) (n int, err error) {
	for n < len(p) {
		written, err := unix.Write(int(f), p[n:])
		if err != nil && !errors.Is(err, unix.EINTR) {
			return n, os.NewSyscallError("write", err)
		}
		n += max(written, 0)
	}
	return n, nil
}

// asFile calls use with the file as an os.File.
func (f rawFile) asFile(use func(*os.File) error) error {
	fd, err := unix.FcntlInt(uintptr(f), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return err
	}
	file := os.NewFile(uintptr(fd), "the artifact")
	defer file.Close()
	return use(file)
}

func (f rawFile) Read(p []byte) (int, error) {
	for {
		switch n, err := unix.Read(int(f), p); {
		case errors.Is(err, unix.EINTR):
			continue
		case err != nil:
			return 0, os.NewSyscallError("read", err)
		case n == 0:
			return 0, io.EOF
		default:
			return n, nil
		}
	}
}

// sparseFile writes to a new file, and leaves a hole for each write of only zeros.
type sparseFile struct {
	file  rawFile
	holes int64 // bytes
}

func (f *sparseFile) Write(p []byte) (int, error) {
	if bytes.Count(p, []byte{0}) < len(p) {
		return f.file.Write(p)
	}
	f.holes += int64(len(p))
	end, err := unix.Seek(int(f.file), int64(len(p)), io.SeekCurrent)
	if err != nil {
		return 0, err
	}
	return len(p), unix.Ftruncate(int(f.file), end)
}
