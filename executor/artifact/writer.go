package artifact

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/process"
)

// Sandbox is the destination of artifacts and their owner.
type Sandbox struct {
	Root     *os.Root
	Owner    process.User
	Manifest *Manifest // records placed files; may be nil
}

// writer creates files in a sandbox, and follows no links. It keeps the directories of the last file open: os.Root
// would open each of them again for every system call.
type writer struct {
	Sandbox
	top      *os.File
	dirs     []openDir // from the sandbox down
	chowns   bool
	buffer   []byte
	unmasked uint32 // permissions that the umask is known to allow
	written  treeSummary
	clones   bool       // its files are reflinks, which are not worth reading for a sum
	sum      contentSum // of the file that it is writing
	placed   []byte     // fingerprints that it has yet to add to the manifest
}

type openDir struct {
	prefix string // "" or a path with a trailing slash
	fd     int
}

func (s Sandbox) newWriter() (*writer, error) {
	top, err := s.Root.Open(".")
	if err != nil {
		return nil, err
	}
	return &writer{Sandbox: s, top: top, dirs: []openDir{{"", int(top.Fd())}}, chowns: !s.Owner.IsCurrent()}, nil
}

func (w *writer) close() {
	w.flushManifest()
	w.leaveDirs("")
	w.top.Close()
}

// leaveDirs closes the directories that do not lead to prefix, and returns the deepest of the rest.
func (w *writer) leaveDirs(prefix string) openDir {
	for {
		last := w.dirs[len(w.dirs)-1]
		if strings.HasPrefix(prefix, last.prefix) {
			return last
		}
		unix.Close(last.fd)
		w.dirs = w.dirs[:len(w.dirs)-1]
	}
}

// enter returns a descriptor of a directory, which is valid until the next call. It creates missing directories.
func (w *writer) enter(name string) (int, error) {
	prefix := name + "/"
	if name == "." {
		prefix = ""
	}
	dir := w.leaveDirs(prefix)
	for dir.prefix != prefix {
		base, _, _ := strings.Cut(prefix[len(dir.prefix):], "/")
		err := unix.Mkdirat(dir.fd, base, 0o755)
		fd, isNew := 0, err == nil
		if isNew || errors.Is(err, unix.EEXIST) {
			fd, err = unix.Openat(dir.fd, base, unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
		}
		if errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) {
			return 0, fmt.Errorf("%s is not a directory, but a file or a link", dir.prefix+base)
		} else if err != nil {
			return 0, fmt.Errorf("make the directory %s: %w", dir.prefix+base, err)
		}
		dir = openDir{dir.prefix + base + "/", fd}
		w.dirs = append(w.dirs, dir)
		if isNew {
			w.written.Entries++
			w.written.Stamp += stampOfDir(strings.TrimSuffix(dir.prefix, "/"))
			if err := w.chown(fd, ""); err != nil {
				return 0, err
			}
		}
	}
	return dir.fd, nil
}

// asOwner gives the owner an empty sandbox, and calls write as that user. A chown of each file would take a tenth more
// time.
func (w *writer) asOwner(write func() error) error {
	top := w.dirs[0].fd
	if err := errors.Join(w.chown(top, ""), unix.Fchmod(top, 0o755)); err != nil { // it may have inherited setgid
		return err
	}
	w.chowns = false
	return w.Owner.Do(write)
}

// chown gives the owner a file in a directory, or with an empty name, the open file itself.
func (w *writer) chown(fd int, name string) error {
	if !w.chowns {
		return nil
	}
	err := unix.Fchownat(fd, name, int(w.Owner.UID), int(w.Owner.GID), unix.AT_EMPTY_PATH|unix.AT_SYMLINK_NOFOLLOW)
	if err != nil {
		return fmt.Errorf("give to user %s: %w", w.Owner.Name, err)
	}
	return nil
}

func (w *writer) writeDir(name string, mode fs.FileMode) error {
	fd, err := w.enter(name)
	if err != nil || name == "." {
		return err
	}
	bits := uint32(mode.Perm() | 0o700) // the owner must have access, and so must later entries
	if mode&fs.ModeSticky != 0 {
		bits |= unix.S_ISVTX
	}
	return unix.Fchmod(fd, bits)
}

// replace calls create for a name in its directory. It removes any file or empty directory that is in the way.
func (w *writer) replace(name string, create func(dir int, base string) error) (dir int, err error) {
	dir, err = w.enter(path.Dir(name))
	if err != nil {
		return 0, err
	}
	w.written.Entries++
	base := path.Base(name)
	if err := create(dir, base); !errors.Is(err, unix.EEXIST) {
		return dir, err
	}
	var replaced unix.Stat_t
	if err := unix.Fstatat(dir, base, &replaced, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return 0, err
	}
	w.written.Stamp -= stampOf(name, &replaced)
	if err = unix.Unlinkat(dir, base, 0); errors.Is(err, unix.EISDIR) {
		err = unix.Unlinkat(dir, base, unix.AT_REMOVEDIR)
	}
	if err != nil {
		return 0, err
	}
	return dir, create(dir, base)
}

// writeFile creates a file, whose content fill writes. modified may be zero.
func (w *writer) writeFile(name string, mode fs.FileMode, modified time.Time, fill func(rawFile) error) error {
	fd, perm := 0, uint32(mode|0o400)
	dir, err := w.replace(name, func(dir int, base string) (err error) {
		fd, err = unix.Openat(dir, base, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, perm)
		return err
	})
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	if err := fill(rawFile(fd)); err != nil {
		return errors.Join(err, unix.Unlinkat(dir, path.Base(name), 0))
	}
	if err := errors.Join(w.undoUmask(fd, perm), w.chown(fd, ""), setModified(fd, modified)); err != nil {
		return err
	}
	return w.record(dir, name)
}

// undoUmask gives a new file the permissions with which it was created.
func (w *writer) undoUmask(fd int, perm uint32) error {
	if perm&^w.unmasked == 0 {
		return nil
	}
	var stat unix.Stat_t
	if err := unix.Fstat(fd, &stat); err != nil {
		return err
	}
	w.unmasked |= stat.Mode & 0o777
	return unix.Fchmod(fd, perm)
}

// setModified sets a file's modification time, which Python compares to find outdated bytecode. Kernels update that
// time in steps of a few milliseconds. So it is moved out of the present, to change as soon as the task writes.
func setModified(fd int, modified time.Time) error {
	if modified.IsZero() || time.Since(modified).Abs() < time.Second {
		modified = time.Now().Add(-time.Second)
	}
	at := unix.Timespec{Sec: modified.Unix(), Nsec: int64(modified.Nanosecond())}
	times := [2]unix.Timespec{{Nsec: unix.UTIME_OMIT}, at} // an old access time would attract cleaners
	_, _, errno := unix.Syscall6(unix.SYS_UTIMENSAT, uintptr(fd), 0, uintptr(unsafe.Pointer(&times)), 0, 0, 0)
	if errno != 0 {
		return os.NewSyscallError("futimens", errno)
	}
	return nil
}

// copy is io.Copy with one buffer for all files.
func (w *writer) copy(file io.Writer, r io.Reader) (int64, error) {
	if w.buffer == nil {
		w.buffer = make([]byte, chunkSize)
	}
	n, err := io.CopyBuffer(struct{ io.Writer }{file}, r, w.buffer)
	w.written.Bytes += n
	return n, err
}

// copyContent fills a new file.
func (w *writer) copyContent(file rawFile, r io.Reader, isSparse bool) (int64, error) {
	if w.Manifest != nil {
		r = io.TeeReader(r, &w.sum)
	}
	if !isSparse {
		return w.copy(file, r)
	}
	sparse := &sparseFile{file: file}
	n, err := w.copy(sparse, r)
	w.written.Bytes -= sparse.holes
	return n, err
}

// record adds a complete file or link to the summary and the manifest. dir is its open directory.
func (w *writer) record(dir int, name string) error {
	var stat unix.Stat_t
	if err := unix.Fstatat(dir, path.Base(name), &stat, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	w.written.Stamp += stampOf(name, &stat)
	sum := w.sum
	w.sum = contentSum{}
	if w.Manifest == nil {
		return nil
	}
	if !sum.isKnown && !w.clones && stat.Mode&unix.S_IFMT == unix.S_IFREG {
		sum = readSum(dir, path.Base(name))
	}
	w.placed = appendFingerprint(w.placed, name, &stat, sum)
	if len(w.placed) >= chunkSize {
		w.flushManifest()
	}
	return nil
}

// flushManifest adds many files at once, so that those of one directory stay together among parallel writers.
func (w *writer) flushManifest() {
	if len(w.placed) > 0 {
		w.Manifest.add(w.placed)
		w.placed = w.placed[:0]
	}
}

func (w *writer) writeSymlink(name, target string) error {
	dir, err := w.replace(name, func(dir int, base string) error { return unix.Symlinkat(target, dir, base) })
	if err == nil {
		err = w.chown(dir, path.Base(name))
	}
	if err != nil {
		return err
	}
	return w.record(dir, name)
}

func (w *writer) writeHardLink(name, target string) error {
	dir, err := w.replace(name, func(int, string) error { return w.Root.Link(target, name) })
	if err != nil {
		return err
	}
	return w.record(dir, name)
}

// checkUnused returns an error if the sandbox has a file with the name. Only archives may replace files.
func (s Sandbox) checkUnused(name string) error {
	if _, err := s.Root.Lstat(name); err == nil {
		return fmt.Errorf("%s already exists in the sandbox: two artifacts have this name, or it is reserved", name)
	}
	return nil
}
