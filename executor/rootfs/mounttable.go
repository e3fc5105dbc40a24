package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
)

// mountTable has mounts by ID.
type mountTable map[int]mountinfo.Info

func newMountTable(mounts []*mountinfo.Info) mountTable {
	table := mountTable{}
	for _, m := range mounts {
		table[m.ID] = *m
	}
	return table
}

// readMounts returns the container's mounts, even on a thread with its own.
func readMounts() (mountTable, error) {
	file, err := os.Open("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	defer file.Close()
	mounts, err := mountinfo.GetMountsFromReader(file, nil)
	return newMountTable(mounts), err
}

func isTopOfTmpfs(m mountinfo.Info) bool { return m.FSType == "tmpfs" && m.Root == "/" }

// outermostMounts returns the container's mount points in a directory itself, or for "" in the image. It omits
// nameFiles, which each task replaces.
func outermostMounts(dir string) ([]string, error) {
	mounts, err := readMounts()
	isNameFile := func(point string) bool { return slices.Contains(nameFiles, point) }
	return slices.DeleteFunc(outermost(mounts, dir), isNameFile), err
}

// outermostMountsOfThread returns the calling thread's mount points in a directory itself.
func outermostMountsOfThread(dir string) ([]string, error) {
	mounts, err := mountinfo.GetMounts(nil)
	return outermost(newMountTable(mounts), dir), err
}

func outermost(mounts mountTable, dir string) (points []string) {
	var all []string
	for _, m := range mounts {
		if m.Mountpoint != "/" && strings.HasPrefix(m.Mountpoint, dir+"/") {
			all = append(all, m.Mountpoint)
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
func mountID(path string) (int, error) {
	f, err := os.OpenFile(path, unix.O_PATH|unix.O_NOFOLLOW, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return mountID(filepath.Dir(path))
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return MountID(f)
}

// MountID returns the ID of an open file's mount.
func MountID(f *os.File) (int, error) {
	info, err := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", f.Fd()))
	if err != nil {
		return 0, err
	}
	_, rest, ok := strings.Cut(string(info), "mnt_id:\t")
	if !ok {
		return 0, errors.New("the kernel does not report the mounts of files: that needs Linux 3.15")
	}
	id, _, _ := strings.Cut(rest, "\n")
	return strconv.Atoi(id)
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
