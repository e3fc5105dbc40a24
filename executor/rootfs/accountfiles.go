package rootfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/executor/process"
)

const (
	passwdFile = "/etc/passwd"
	groupFile  = "/etc/group"
	// nscdDir has the socket of the name service cache. The C library trusts its response that a user does not exist.
	nscdDir = "/var/run/nscd"
)

// entries returns the lines of an account in the two files.
func (a Account) entries() (passwd, group string) {
	home := a.Home
	if strings.ContainsAny(home, ":\n") { // the format has no escapes
		home = "/"
	}
	passwd = fmt.Sprintf("%s:x:%d:%d:%[1]s:%[4]s:/bin/sh\n", a.Name, a.UID, a.GID, home) // git needs a full name
	return passwd, fmt.Sprintf("%s:x:%d:\n", a.Name, a.GID)
}

// AccountFiles adds an account to the agent's in a mount namespace, by covering /etc/passwd and /etc/group with longer
// copies. Its methods must be called on a thread in that namespace.
type AccountFiles struct {
	passwd, group coveredFile
}

// Show makes a the one additional account. It fails if the agent has given its IDs to another name.
func (f *AccountFiles) Show(a Account) error {
	passwd, group := a.entries()
	return errors.Join(f.passwd.show(passwdFile, passwd), f.group.show(groupFile, group), hideNSCD())
}

// Repair restores the mounts. Linux removes one when the agent replaces the file below it, as useradd does.
func (f *AccountFiles) Repair() error {
	if f.passwd.entry == "" || f.group.entry == "" { // Show has not succeeded yet
		return nil
	}
	return errors.Join(f.passwd.show(passwdFile, f.passwd.entry), f.group.show(groupFile, f.group.entry), hideNSCD())
}

// Close releases the copies. They last as long as the namespace.
func (f *AccountFiles) Close() {
	f.passwd.close()
	f.group.close()
}

// coveredFile is a file of the agent that is covered by a copy with one more entry.
type coveredFile struct {
	copy     *os.File // nil until it is mounted
	copyInfo fs.FileInfo
	agents   string // the text below the mount
	entry    string
}

func (c *coveredFile) show(path, entry string) error {
	shown, err := os.Stat(path)
	if err != nil {
		return err
	}
	if c.copy == nil || !os.SameFile(shown, c.copyInfo) {
		return c.cover(path, entry)
	}
	if entry == c.entry {
		return nil
	}
	return c.write(c.copy, path, entry) // between two tasks, so nothing reads it
}

func (c *coveredFile) cover(path, entry string) error {
	agents, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	c.close()
	c.agents = string(agents)
	out, err := os.CreateTemp(stagingDir, "perigee-account-")
	if err != nil {
		return err
	}
	defer os.Remove(out.Name()) // the mount keeps it
	if err = errors.Join(c.write(out, path, entry), out.Chmod(0o644)); err == nil {
		c.copyInfo, err = out.Stat()
	}
	if err == nil {
		err = os.NewSyscallError("mount "+path, unix.Mount(out.Name(), path, "", unix.MS_BIND, ""))
	}
	if err != nil {
		out.Close()
		return err
	}
	c.copy = out
	return nil
}

func (c *coveredFile) write(out *os.File, path, entry string) error {
	name, id := nameAndID(entry)
	for line := range strings.Lines(c.agents) {
		if otherName, otherID := nameAndID(line); otherID == id && otherName != name {
			return &IDTakenError{Path: path, ID: id, Owner: otherName, Name: name}
		}
	}
	text := entry + c.agents // first, since the agent may use its name for another ID
	if _, err := out.WriteAt([]byte(text), 0); err != nil {
		return err
	}
	c.entry = entry
	return out.Truncate(int64(len(text)))
}

func (c *coveredFile) close() {
	if c.copy != nil {
		c.copy.Close()
		c.copy = nil
	}
}

// nameAndID returns the first and the third field of a line, which are the same in both files.
func nameAndID(line string) (name, id string) {
	name, rest, _ := strings.Cut(line, ":")
	_, rest, _ = strings.Cut(rest, ":")
	id, _, _ = strings.Cut(rest, ":")
	return name, id
}

// IDTakenError means that an account of the agent has the ID of a team's user.
type IDTakenError struct{ Path, ID, Owner, Name string }

func (e *IDTakenError) Error() string {
	return fmt.Sprintf("the agent's %s gives ID %s to %s, but it belongs to %s: give %[3]s an ID outside jobs.user_ids",
		e.Path, e.ID, e.Owner, e.Name)
}

func hideNSCD() error {
	if unix.Access(nscdDir+"/socket", unix.F_OK) != nil {
		return nil
	}
	return HideDir(nscdDir)
}

// HideDir covers a directory with an empty one, if it exists.
func HideDir(dir string) error {
	err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_RDONLY|unix.MS_NOSUID|unix.MS_NODEV, "mode=755")
	if err != nil && !errors.Is(err, unix.ENOENT) {
		return fmt.Errorf("hide %s from the task: %w", dir, err)
	}
	return nil
}

// IgnoreSetuid makes the setuid bits and device files below a directory ineffective.
func IgnoreSetuid(dir string) error {
	if err := unix.Mount(dir, dir, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
		return fmt.Errorf("mount %s: %w", dir, err)
	}
	return remount(dir, unix.MS_NOSUID|unix.MS_NODEV)
}

// AddToImage adds an account to the calling thread's image, unless that has the IDs already or lacks the files.
func (a Account) AddToImage() error {
	passwd, group := a.entries()
	return errors.Join(addEntry(passwdFile, passwd, a.UID), addEntry(groupFile, group, a.GID))
}

// maxAccountFile limits what is read of an image's /etc/passwd and /etc/group, in bytes.
const maxAccountFile = 1 << 20

func addEntry(name, entry string, id uint32) error {
	path, err := Resolve(name)
	if err != nil {
		return err
	}
	file, err := process.CurrentUser().Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer file.Close()
	text, err := io.ReadAll(io.LimitReader(file, maxAccountFile))
	if err != nil || len(text) == maxAccountFile {
		return err
	}
	for line := range strings.Lines(string(text)) {
		if _, other := nameAndID(line); other == strconv.FormatUint(uint64(id), 10) {
			return nil
		}
	}
	return File{Content: append([]byte(entry), text...), Mode: 0o644}.Cover(path)
}
