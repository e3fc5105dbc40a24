package container

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/osthread"
)

// mountOverlay mounts a new writable copy of an image in dir, and returns its path.
func mountOverlay(layers []string, dir string) (string, error) {
	upper, work, merged := filepath.Join(dir, "upper"), filepath.Join(dir, "work"), filepath.Join(dir, "merged")
	for _, path := range []string{dir, upper, work, merged} {
		if err := os.Mkdir(path, 0o755); err != nil {
			return "", err
		}
	}
	// The options must fit into one page, and colons and commas separate them. So they name open files.
	var names []string
	for _, path := range append([]string{work, upper}, layers...) {
		fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
		if err != nil {
			return "", fmt.Errorf("open %s: %w", path, err)
		}
		defer unix.Close(fd)
		names = append(names, fmt.Sprintf("/proc/self/fd/%d", fd))
	}
	lower := names[2:]
	slices.Reverse(lower) // overlayfs expects the top layer first
	options := "workdir=" + names[0] + ",upperdir=" + names[1] + ",lowerdir=" + strings.Join(lower, ":")
	err := unix.Mount("overlay", merged, "overlay", 0, options+",volatile") // the copy need not be synced to disk
	if errors.Is(err, unix.EINVAL) {                                        // before Linux 5.10
		err = unix.Mount("overlay", merged, "overlay", 0, options)
	}
	if err != nil {
		return "", fmt.Errorf("mount an overlay in %s: %w", dir, err)
	}
	return merged, nil
}

// CheckImages returns an error if containers with their state in dir cannot use images.
func CheckImages(dir string) error {
	if os.Geteuid() != 0 {
		return errors.New("only root can mount images")
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	dir, err := os.MkdirTemp(dir, "check")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	return osthread.Run(func() error { return tryOverlay(dir) })
}

// tryOverlay mounts an overlay in a new mount namespace, and returns to the original namespace.
func tryOverlay(dir string) error {
	host, err := os.Open("/proc/thread-self/ns/mnt")
	if err != nil {
		return err
	}
	defer host.Close()
	if err := unshareMounts(); err != nil {
		return err
	}
	_, err = mountOverlay([]string{dir}, filepath.Join(dir, "copy"))
	return errors.Join(err, unix.Setns(int(host.Fd()), unix.CLONE_NEWNS))
}
