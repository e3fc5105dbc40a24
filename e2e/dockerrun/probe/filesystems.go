package main

import (
	"os"

	"golang.org/x/sys/unix"
)

// reportFileSystems reports the behavior that depends on how directories are mounted.
func reportFileSystems() {
	if os.WriteFile("/tmp/new", nil, 0o644) == nil {
		report("rename from /tmp", unix.Rename("/tmp/new", "/app/new"))
		report("link into /tmp", unix.Link("/app/new", "/tmp/link"))
	}
	for _, path := range []string{"/bin", "/bin/probe"} {
		report("is on the root's device "+path, deviceOf(path) == deviceOf("/"))
	}
	for _, volume := range []string{"/filled", "/declared"} {
		var stat unix.Statfs_t
		if unix.Statfs(volume, &stat) == nil {
			report("is an overlay "+volume, stat.Type == unix.OVERLAYFS_SUPER_MAGIC)
		}
	}
	if unix.Access("/filled/db", unix.F_OK) == nil {
		reportFirstWrite("/filled/db", "/filled/link")
	}
}

func deviceOf(path string) uint64 {
	var stat unix.Stat_t
	check(unix.Stat(path, &stat))
	return stat.Dev
}

// reportFirstWrite reports what readers see after a write to one of the image's files.
func reportFirstWrite(path, link string) {
	const text = "changed"
	reader := must(os.Open(path))
	defer reader.Close()
	mapping := must(unix.Mmap(int(reader.Fd()), 0, len(text), unix.PROT_READ, unix.MAP_SHARED))
	check(os.WriteFile(path, []byte(text), 0))
	report("mapping of "+path, string(mapping))
	report("hard link of "+path, read(link))
}
