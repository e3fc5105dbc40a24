package memcg

import (
	"errors"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
)

// ErrUnavailable means that a process has no cgroup with the memory controller.
var ErrUnavailable = errors.New("no memory cgroup is mounted")

// Current returns this process's cgroup: its path in the hierarchy, and the directory at which this process sees it.
func Current() (name, dir string, err error) {
	cgroups, cgroupsErr := os.ReadFile("/proc/self/cgroup")
	mounts, mountsErr := os.ReadFile("/proc/self/mountinfo")
	if err := errors.Join(cgroupsErr, mountsErr); err != nil {
		return "", "", err
	}
	return locate(string(cgroups), string(mounts))
}

// locate finds a process's memory cgroup from its files cgroup and mountinfo; see proc(5).
func locate(cgroups, mounts string) (name, dir string, err error) {
	_, rest, _ := strings.Cut("\n"+cgroups, "\n0::")
	name, _, _ = strings.Cut(rest, "\n")
	kind := "cgroup2"
	for line := range strings.Lines(cgroups) {
		if f := strings.SplitN(strings.TrimSpace(line), ":", 3); len(f) == 3 && hasMemory(f[1]) {
			name, kind = f[2], "cgroup" // a controller belongs to only one version
		}
	}
	table, err := mountinfo.GetMountsFromReader(strings.NewReader(mounts), mountinfo.FSTypeFilter(kind))
	if err != nil {
		return "", "", err
	}
	for _, mount := range table {
		hasController := kind == "cgroup2" || hasMemory(mount.VFSOptions)
		if name == "" || !hasController {
			continue
		}
		// A container mounts only its own part of the hierarchy.
		if rel, ok := strings.CutPrefix(name+"/", strings.TrimSuffix(mount.Root, "/")+"/"); ok {
			return name, path.Join(mount.Mountpoint, rel), nil
		}
	}
	return "", "", ErrUnavailable
}

func hasMemory(controllers string) bool {
	return slices.Contains(strings.Split(controllers, ","), "memory")
}
