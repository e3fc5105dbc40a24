package rootfs

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/kernel"
)

// CheckOverlaySupport returns an error if an overlay with its upper layer in the existing directory upper would
// misbehave, although Linux mounts it. It creates and removes a file there.
func CheckOverlaySupport(upper string) error {
	// Before that, a read-only descriptor keeps the old content when its file is first written.
	if version := kernel.Running(); version.Before(4, 19) {
		return fmt.Errorf("an overlay needs Linux 4.19, but the agent has %s", version)
	}
	hasTypes, err := listsFileTypes(upper)
	if err != nil {
		return fmt.Errorf("check the file system for an overlay: %w", err)
	}
	if !hasTypes { // deleted files would stay listed
		return errors.New("an overlay needs a file system with d_type, such as XFS with ftype=1 or ext4 with filetype")
	}
	return nil
}

// listsFileTypes reports whether the entries of a directory have a d_type.
func listsFileTypes(path string) (bool, error) {
	sample, err := os.CreateTemp(path, ".perigee-probe-") // XFS always has a type for "." and ".."
	if err != nil {
		return false, err
	}
	defer os.Remove(sample.Name())
	defer sample.Close()
	dir, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer dir.Close()
	buffer := make([]byte, 1024)
	n, err := unix.Getdents(int(dir.Fd()), buffer)
	if err != nil {
		return false, err
	}
	const (
		lengthOffset = unsafe.Offsetof(unix.Dirent{}.Reclen)
		typeOffset   = unsafe.Offsetof(unix.Dirent{}.Type)
	)
	for entry := buffer[:n]; len(entry) > 0; entry = entry[binary.NativeEndian.Uint16(entry[lengthOffset:]):] {
		if entry[typeOffset] == unix.DT_UNKNOWN {
			return false, nil
		}
	}
	return true, nil
}
