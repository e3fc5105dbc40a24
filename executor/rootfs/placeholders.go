package rootfs

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// RemovePlaceholders unmounts the tmpfs at each of an image's VOLUME paths, so that the image's directory shows. The
// scheduler has Docker mount these in place of anonymous volumes. hostVolumes are the paths of the agent's directories
// in the container. They stay mounted, also below a placeholder.
func RemovePlaceholders(volumes, hostVolumes []string) error {
	// Docker mounts in order of depth, and a placeholder hides the links below it.
	byDepth := slices.SortedStableFunc(slices.Values(volumes), func(a, b string) int {
		return strings.Count(a, "/") - strings.Count(b, "/")
	})
	for _, volume := range slices.Backward(byDepth) {
		if slices.Contains(hostVolumes, volume) {
			continue
		}
		if err := removePlaceholder(volume, hostVolumes); err != nil && !errors.Is(err, errNoPlaceholder) {
			return fmt.Errorf("prepare the image's VOLUME %s: %w", volume, err)
		}
	}
	return nil
}

var errNoPlaceholder = errors.New("no placeholder")

func removePlaceholder(volume string, hostVolumes []string) error {
	id, point, err := findPlaceholder(volume, hostVolumes)
	if err != nil {
		return err
	}
	restores, err := moveSubmountsAway(id)
	if err != nil {
		return err
	}
	if err := unix.Unmount(point, unix.MNT_DETACH); err != nil {
		return err
	}
	for _, restore := range slices.Backward(restores) {
		if err := restore(); err != nil {
			return err
		}
	}
	return nil
}

// findPlaceholder returns the mount ID and the resolved path of a volume's placeholder.
func findPlaceholder(volume string, hostVolumes []string) (id int, point string, err error) {
	if point, err = Resolve(volume); errors.Is(err, errKernelPath) {
		return 0, "", errNoPlaceholder // the image has no files there
	} else if err != nil {
		return 0, "", err
	}
	id, idErr := mountID(point)
	mounts, err := readMounts()
	if err = errors.Join(err, idErr); err != nil {
		return 0, "", err
	}
	top := mounts[id]
	if top.Mountpoint != point || !isTopOfTmpfs(top) {
		return 0, "", errNoPlaceholder
	}
	for _, host := range hostVolumes {
		// Through a link, both can have the same mount point, and the agent's directory may be a tmpfs, too.
		switch resolved, _ := Resolve(host); {
		case resolved != point:
		case mounts[top.Parent].Mountpoint != point:
			return 0, "", errNoPlaceholder
		case isTopOfTmpfs(mounts[top.Parent]):
			return 0, "", fmt.Errorf("it is the same directory as the volume %s: set that volume's path to %s",
				host, volume)
		}
	}
	return id, point, nil
}

// moveSubmountsAway moves all mounts out of the one with this ID. The returned functions move them back, if they are
// called in reverse order.
func moveSubmountsAway(id int) (restores []func() error, err error) {
	for {
		mounts, err := readMounts()
		if err != nil {
			return nil, err
		}
		next := "" // the shortest path, which no other submount can hide
		for _, m := range mounts {
			if m.Parent == id && (next == "" || len(m.Mountpoint) < len(next)) {
				next = m.Mountpoint
			}
		}
		if next == "" {
			return restores, nil
		}
		restore, err := moveAway(next, fmt.Sprintf("%s/perigee-moved-%d", stagingDir, len(restores)))
		if err != nil {
			return nil, fmt.Errorf("preserve the mount %s: %w", next, err)
		}
		restores = append(restores, restore)
	}
}

func moveAway(point, staging string) (restore func() error, err error) {
	info, err := os.Stat(point)
	if err != nil {
		return nil, err
	}
	move := func(from, to string) error {
		if err := makeMountPoint(to, info.IsDir()); err != nil {
			return err
		}
		return unix.Mount(from, to, "", unix.MS_MOVE, "")
	}
	return func() error {
		target, err := Resolve(point)
		if err == nil {
			err = move(staging, target)
		}
		if err != nil {
			return fmt.Errorf("preserve the mount %s: %w", point, err)
		}
		return os.Remove(staging)
	}, move(point, staging)
}
