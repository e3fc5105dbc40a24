package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// mount is a line of /proc/self/mountinfo; see proc(5).
type mount struct {
	parent  string // ID
	point   string
	isTmpfs bool // it shows the top of a tmpfs
}

// readMounts returns the container's mounts by ID.
func readMounts() (map[string]mount, error) { return readMountTable("/proc/self/mountinfo") }

func readMountTable(file string) (map[string]mount, error) {
	text, err := os.ReadFile(file)
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)
	mounts := map[string]mount{}
	for line := range strings.Lines(string(text)) {
		before, after, _ := strings.Cut(line, " - ")
		if f := strings.Split(before, " "); len(f) > 4 {
			mounts[f[0]] = mount{f[1], unescape.Replace(f[4]), f[3] == "/" && strings.HasPrefix(after, "tmpfs ")}
		}
	}
	return mounts, err
}

// outermostMounts returns the container's mount points in a directory itself, or for "" in the image. It omits
// nameFiles, which each task replaces.
func outermostMounts(dir string) ([]string, error) {
	mounts, err := readMounts()
	isNameFile := func(point string) bool { return slices.Contains(nameFiles, point) }
	return slices.DeleteFunc(outermost(mounts, dir), isNameFile), err
}

// outermostMountsOfThread returns the calling thread's mount points in a directory itself.
func outermostMountsOfThread(dir string) ([]string, error) {
	mounts, err := readMountTable("/proc/thread-self/mountinfo")
	if errors.Is(err, fs.ErrNotExist) { // before Linux 3.17
		mounts, err = readMountTable(fmt.Sprintf("/proc/self/task/%d/mountinfo", unix.Gettid()))
	}
	return outermost(mounts, dir), err
}

func outermost(mounts map[string]mount, dir string) (points []string) {
	var all []string
	for _, m := range mounts {
		if m.point != "/" && strings.HasPrefix(m.point, dir+"/") {
			all = append(all, m.point)
		}
	}
	slices.Sort(all)
	for _, point := range all {
		if !slices.ContainsFunc(points, func(outer string) bool { return strings.HasPrefix(point+"/", outer+"/") }) {
			points = append(points, point)
		}
	}
	return points
}

// mountID returns the ID of the mount that has path, or would have it if it were created. Device numbers could not
// tell bind mounts apart.
func mountID(path string) (string, error) {
	f, err := os.OpenFile(path, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return mountID(filepath.Dir(path))
	}
	if err != nil {
		return "", err
	}
	defer f.Close()
	return MountID(f)
}

// MountID returns the ID of an open file's mount.
func MountID(f *os.File) (string, error) {
	info, err := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", f.Fd()))
	if err != nil {
		return "", err
	}
	_, rest, ok := strings.Cut(string(info), "mnt_id:\t")
	if !ok {
		return "", errors.New("the kernel does not report the mounts of files: that needs Linux 3.15")
	}
	id, _, _ := strings.Cut(rest, "\n")
	return id, nil
}

func isSameMount(a, b string) (bool, error) {
	first, err := mountID(a)
	if err != nil {
		return false, err
	}
	second, err := mountID(b)
	return first == second, err
}

// IsMountPoint reports whether something is mounted at a resolved path.
func IsMountPoint(path string) (bool, error) {
	same, err := isSameMount(path, filepath.Dir(path))
	return err == nil && !same, err
}
