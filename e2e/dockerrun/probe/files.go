package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// reportMounts reports the mounts that no other mount covers.
func reportMounts() {
	for _, mount := range entries("/proc/self/mountinfo") {
		id, path, options := mount[0], mount[4], strings.Split(mount[5], ",")
		var stat unix.Statx_t
		if unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_MNT_ID, &stat) != nil || fmt.Sprint(stat.Mnt_id) != id {
			continue
		}
		report("mount "+path, slices.DeleteFunc(options, func(o string) bool { return strings.HasSuffix(o, "atime") }))
	}
}

// reportFiles reports all files outside of /proc and /sys, and returns the paths of those that a run can change.
func reportFiles() (paths []string) {
	secrets := os.Getenv("PERIGEE_SECRETS")
	if secrets != "" {
		reportFile("secret", secrets+"/key")
	}
	check(filepath.WalkDir("/", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			report("listing "+path, errors.Unwrap(err))
			return nil
		}
		if path == secrets {
			return fs.SkipDir
		}
		reportFile("file "+path, path)
		switch {
		case path == "/proc", path == "/sys":
			return fs.SkipDir
		case strings.HasPrefix(path, "/host"): // its files are meant to last
		case entry.IsDir(), entry.Type().IsRegular() && !strings.HasPrefix(path, "/mnt/"):
			paths = append(paths, path)
		}
		return nil
	}))
	return paths
}

func reportFile(name, path string) {
	info, err := os.Lstat(path)
	if err != nil {
		report(name, errors.Unwrap(err))
		return
	}
	if target, err := os.Readlink(path); err == nil {
		report(name, "->", target)
		return
	}
	stat := info.Sys().(*syscall.Stat_t)
	facts := []any{info.Mode(), fmt.Sprintf("%d:%d", stat.Uid, stat.Gid)}
	if unix.Access(path, unix.W_OK) == nil {
		facts = append(facts, "writable")
	}
	if info.Mode().IsRegular() && info.Size() < 1000 && !slices.Contains(networkFiles, path) {
		facts = append(facts, strconv.Quote(read(path)))
	}
	report(name, facts...)
}

// leaveTraces changes all that it may. If the container fails to hide one of the agentFiles, it spares that one.
func leaveTraces(paths, agentFiles []string) {
	isShared := func(path string) bool {
		var stat unix.Stat_t
		return unix.Stat(path, &stat) == nil && slices.Contains(agentFiles, fmt.Sprintf("%d:%d", stat.Dev, stat.Ino))
	}
	for _, kind := range []string{"ipc", "mnt", "net", "pid", "uts"} {
		report("shares namespace "+kind, isShared("/proc/self/ns/"+kind))
	}
	if !isShared("/proc/self/ns/ipc") {
		must(unix.SysvShmGet(unix.IPC_PRIVATE, 1, 0o666))
		_, _, _ = unix.Syscall(unix.SYS_SEMGET, unix.IPC_PRIVATE, 1, 0o666)
		_, _, _ = unix.Syscall(unix.SYS_MSGGET, unix.IPC_PRIVATE, 0o666, 0)
	}
	if os.Getenv("LISTEN") == "true" && !isShared("/proc/self/ns/net") {
		report("bind a port", leaveTimeWait())
	}
	stdin := must(os.Stdin.Stat())
	report("standard input", stdin.Mode(), os.SameFile(stdin, must(os.Stat(os.DevNull))))
	for _, path := range []string{"/dev/stdin", "/dev/urandom", "/dev/pts/ptmx", "/dev/pts"} {
		if isShared(path) {
			report("shares "+path, true)
		} else {
			report("change "+path, os.Chmod(path, 0o700), os.Chown(path, 7, 7))
		}
	}
	spared := map[string]bool{}
	for _, path := range paths {
		spared[path] = spared[filepath.Dir(path)] || isShared(path)
		switch {
		case spared[path]:
			report("shares "+path, true)
		case !strings.Contains(path, "bin/"): // the overlay would copy a whole program
			_ = errors.Join(appendTo(path, "\n127.0.0.9 trace\n"), os.WriteFile(path+"/trace", nil, 0o644))
		}
	}
	report("rename in a VOLUME", os.Rename("/filled/sub", "/filled/moved"))
	_ = errors.Join(os.Remove("/etc/seed"), os.Chmod("/opt", 0o711))
	if !spared["/dev"] {
		_ = os.Remove("/dev/full")
	}
}

func appendTo(path, text string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text)
	return errors.Join(err, f.Close())
}
