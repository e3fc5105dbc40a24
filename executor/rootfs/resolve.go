package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

// errKernelPath means that a path leads out of the image. Below /proc are the executor's open directories, such as the
// agent's cache, and /dev has the program that the agent starts as root.
var errKernelPath = errors.New("is not part of the image")

// maxLinks is how many symbolic links Linux follows in one path.
const maxLinks = 40

// Resolve returns an absolute path without its symbolic links. The path need not exist. It fails if the path leads
// through /proc, /sys or /dev. The result is reliable only while no process of the job runs in the container.
func Resolve(path string) (string, error) {
	resolved, links := "/", 0
	for rest := path; rest != ""; {
		var name string
		name, rest, _ = strings.Cut(rest, "/")
		next := filepath.Join(resolved, name)
		if next == "/proc" || next == "/sys" || next == "/dev" {
			return "", fmt.Errorf("%s leads to %s, which %w", path, next, errKernelPath)
		}
		target, err := os.Readlink(next)
		switch {
		case errors.Is(err, unix.EINVAL), errors.Is(err, fs.ErrNotExist):
			resolved = next
			continue
		case errors.Is(err, unix.ENOTDIR):
			return "", fmt.Errorf("%s is not a directory", resolved)
		case err != nil:
			return "", err
		case links == maxLinks:
			return "", fmt.Errorf("%s: %w", path, unix.ELOOP)
		case filepath.IsAbs(target):
			resolved = "/"
		}
		rest, links = target+"/"+rest, links+1
	}
	return resolved, nil
}

// LocateFile returns where to write a file that replaces path. It follows links to the file's directory, which must be
// on the same mount as one of the directories in within.
func LocateFile(path string, within []string) (string, error) {
	dir, err := Resolve(filepath.Dir(path))
	if err != nil {
		return "", err
	}
	file := filepath.Join(dir, filepath.Base(path))
	if info, err := os.Lstat(file); err == nil && info.IsDir() {
		return "", fmt.Errorf("%s is a directory: write the path of a file in it", file)
	}
	for _, allowed := range within {
		if same, err := isSameMount(dir, allowed+"/."); same || err != nil {
			return file, err
		}
	}
	return "", fmt.Errorf("it leads to %s, which is in a directory of the agent: choose a path in the image", file)
}

// MakeImageDir resolves a directory of the image, and creates it if necessary. It returns "" for the root, and for a
// path in another mount.
func MakeImageDir(path string) (string, error) {
	dir, err := Resolve(path)
	if errors.Is(err, errKernelPath) || dir == "/" {
		return "", nil
	} else if err != nil {
		return "", err
	}
	if inImage, err := isSameMount(dir, "/"); err != nil || !inImage {
		return "", err
	}
	return dir, os.MkdirAll(dir, 0o755)
}
