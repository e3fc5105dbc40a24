package process

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/internal/osthread"
)

// User is an account that processes run as.
type User struct {
	Name   string
	UID    uint32
	GID    uint32
	Groups []uint32 // supplementary groups
}

// CurrentUser returns the executor's own user.
func CurrentUser() User {
	u := User{Name: strconv.Itoa(os.Getuid()), UID: uint32(os.Getuid()), GID: uint32(os.Getgid())}
	if account, err := user.LookupId(u.Name); err == nil {
		u.Name = account.Username
	}
	return u
}

// IsCurrent reports whether u is the executor's own user.
func (u User) IsCurrent() bool { return int(u.UID) == os.Getuid() }

// Credential returns nil for the executor's own user, because only root may change credentials. In a container, root
// gets the image's groups.
func (u User) Credential(confined bool) *syscall.Credential {
	if u.IsCurrent() && !confined {
		return nil
	}
	return &syscall.Credential{Uid: u.UID, Gid: u.GID, Groups: u.Groups}
}

// Chown makes u the owner of an output file. Writing to an inherited file needs no permissions, but
// opening /dev/stdout or /proc/self/fd/2 does.
func (u User) Chown(output *os.File) error {
	if u.IsCurrent() {
		return nil
	}
	if err := output.Chown(int(u.UID), int(u.GID)); err != nil {
		return fmt.Errorf("give the output to user %s: %w", u.Name, err)
	}
	return nil
}

// LookupUser finds a user of this machine by name. If /etc/passwd does not have the user, LookupUser runs id(1),
// which also finds users of LDAP and similar services. A program that is not linked with the C library
// cannot look those up itself.
func (c *Children) LookupUser(ctx context.Context, name string) (User, error) {
	u, err := lookupPasswd(name)
	var unknown user.UnknownUserError
	if err == nil || !errors.As(err, &unknown) {
		return u, err
	}
	if strings.HasPrefix(name, "-") {
		return User{}, fmt.Errorf("there is no user %q on this agent", name)
	}
	ids := map[string][]uint32{}
	for _, flag := range []string{"-u", "-g", "-G"} {
		id := Command{Args: []string{"/usr/bin/id", flag, name}, Dir: "/", User: CurrentUser()}
		exit, out, err := c.Output(ctx, id, 64<<10)
		if err != nil || !exit.OK() {
			return User{}, fmt.Errorf("there is no user %q on this agent", name)
		}
		if ids[flag], err = parseIDs(strings.Fields(string(out))); err != nil || len(ids[flag]) == 0 {
			return User{}, fmt.Errorf("look up user %q: id %s printed %q", name, flag, out)
		}
	}
	return User{Name: name, UID: ids["-u"][0], GID: ids["-g"][0], Groups: ids["-G"]}, nil
}

func lookupPasswd(name string) (User, error) {
	account, err := user.Lookup(name)
	if err != nil {
		return User{}, fmt.Errorf("look up user %q: %w", name, err)
	}
	groups, err := account.GroupIds()
	if err != nil {
		return User{}, fmt.Errorf("look up the groups of user %q: %w", name, err)
	}
	ids, err := parseIDs(append([]string{account.Uid, account.Gid}, groups...))
	if err != nil {
		return User{}, fmt.Errorf("look up user %q: %w", name, err)
	}
	return User{Name: name, UID: ids[0], GID: ids[1], Groups: ids[2:]}, nil
}

func parseIDs(words []string) ([]uint32, error) {
	ids := make([]uint32, len(words))
	for i, w := range words {
		n, err := strconv.ParseUint(w, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("bad id %q: %w", w, err)
		}
		ids[i] = uint32(n)
	}
	return ids, nil
}

// Open opens a regular file for reading with the permissions of u. So jobs cannot make root read files
// that their user may not read.
func (u User) Open(path string) (*os.File, error) {
	return u.open(path, func() (*os.File, error) { return os.OpenFile(path, readFlags, 0) })
}

// OpenIn is like Open for a path in a directory. It does not follow links that lead out of it.
func (u User) OpenIn(dir *os.Root, path string) (*os.File, error) {
	return u.open(path, func() (*os.File, error) { return dir.OpenFile(path, readFlags, 0) })
}

func (u User) open(path string, open func() (*os.File, error)) (file *os.File, err error) {
	err = u.Do(func() (err error) {
		file, err = openRegular(path, open)
		return err
	})
	return file, err
}

// Do calls f with the user's access to files. The files that f creates belong to the user.
func (u User) Do(f func() error) error {
	if u.IsCurrent() {
		return f()
	}
	return osthread.Run(func() error { // file system ids and groups belong to a thread
		if err := u.setFileSystemIDs(); err != nil {
			return err
		}
		return f()
	})
}

func (u User) setFileSystemIDs() error {
	groups := make([]int, len(u.Groups))
	for i, g := range u.Groups {
		groups[i] = int(g)
	}
	if err := unix.Setgroups(groups); err != nil {
		return fmt.Errorf("switch to the groups of %s: %w", u.Name, err)
	}
	if _, err := unix.SetfsgidRetGid(int(u.GID)); err != nil {
		return fmt.Errorf("switch to the group of %s: %w", u.Name, err)
	}
	if _, err := unix.SetfsuidRetUid(int(u.UID)); err != nil {
		return fmt.Errorf("switch to user %s: %w", u.Name, err)
	}
	// setfsuid does not report errors, but a second call returns the current id.
	if uid, _ := unix.SetfsuidRetUid(-1); uid != int(u.UID) {
		return fmt.Errorf("switch to user %s: permission denied", u.Name)
	}
	return nil
}

// readFlags are the flags to open a regular file. Without O_NONBLOCK, opening a named pipe would block until it has a
// writer.
const readFlags = os.O_RDONLY | syscall.O_NONBLOCK

func openRegular(path string, open func() (*os.File, error)) (*os.File, error) {
	f, err := open()
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = &os.PathError{Op: "open", Path: path, Err: errors.New("not a regular file")}
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}
