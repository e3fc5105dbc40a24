package rootfs

import "os"

// AddDockerDefaults prepares a container of Mesos as Docker prepares its own: it creates /etc/mtab and the directories
// of the image's VOLUMEs where the image has room for them.
func AddDockerDefaults(volumes []string) {
	for _, volume := range volumes {
		if dir, err := Resolve(volume); err == nil {
			_ = os.MkdirAll(dir, 0o755)
		}
	}
	if etc, err := Resolve("/etc"); err == nil {
		_ = os.Symlink("/proc/mounts", etc+"/mtab")
	}
}
