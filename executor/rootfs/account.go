package rootfs

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"slices"
	"strconv"
	"strings"

	mobyuser "github.com/moby/sys/user"

	"github.com/perigee-sched/perigee/executor/process"
)

// Account is a user of the image, with the home directory.
type Account struct {
	process.User
	Home string
}

// LookupAccount finds a user in the image, as Docker does: by name or ID, optionally with a group (app, 1000,
// app:staff, 1000:1000). IDs need no entry in /etc/passwd, which images may lack.
func LookupAccount(name string) (Account, error) {
	username, group, hasGroup := strings.Cut(name, ":")
	a := Account{User: process.User{Name: username}, Home: "/"}
	entry, err := user.Lookup(username)
	id, parseErr := strconv.ParseUint(username, 10, 32)
	if err != nil && parseErr == nil {
		entry, err = user.LookupId(username)
	}
	switch {
	case err == nil:
		if err := a.fill(refreshOwnEntry(entry)); err != nil {
			return a, err
		}
	case parseErr == nil:
		a.UID = uint32(id)
	case username == "root":
	case errors.Is(err, fs.ErrNotExist):
		return a, fmt.Errorf("the image has no /etc/passwd, so it has no user %q: use an ID, such as 1000", username)
	default:
		return a, fmt.Errorf("the image has no user %q in /etc/passwd", username)
	}
	if hasGroup {
		a.GID, err = groupID(group)
		if err != nil {
			return a, err
		}
		a.Groups = nil // as in Docker, an explicit group replaces the supplementary ones
	}
	if !slices.Contains(a.Groups, a.GID) { // or a setgid program could shed a group that is denied access
		a.Groups = append(a.Groups, a.GID)
	}
	return a, nil
}

// refreshOwnEntry reads the entry of the executor's own user again, since os/user caches the one of the agent or of
// another image. Docker's parser cannot replace os/user for the others: it skips entries with IDs above 31 bits.
func refreshOwnEntry(entry *user.User) *user.User {
	if cached, err := user.Current(); err != nil || *cached != *entry {
		return entry
	}
	own, err := mobyuser.CurrentUser()
	if err != nil {
		return entry
	}
	return &user.User{Username: own.Name, Uid: entry.Uid, Gid: strconv.Itoa(own.Gid), HomeDir: own.Home}
}

func (a *Account) fill(entry *user.User) error {
	uid, err1 := strconv.ParseUint(entry.Uid, 10, 32)
	gid, err2 := strconv.ParseUint(entry.Gid, 10, 32)
	if err := errors.Join(err1, err2); err != nil {
		return fmt.Errorf("the image's /etc/passwd: %w", err)
	}
	a.Name, a.UID, a.GID = entry.Username, uint32(uid), uint32(gid)
	if entry.HomeDir != "" {
		a.Home = entry.HomeDir
	}
	groups, err := entry.GroupIds()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the image's /etc/group: %w", err)
	}
	for _, g := range groups {
		if gid, err := strconv.ParseUint(g, 10, 32); err == nil {
			a.Groups = append(a.Groups, uint32(gid))
		}
	}
	return nil
}

func groupID(name string) (uint32, error) {
	if id, err := strconv.ParseUint(name, 10, 32); err == nil {
		return uint32(id), nil
	}
	g, err := user.LookupGroup(name)
	if err != nil {
		return 0, fmt.Errorf("the image has no group %q in /etc/group", name)
	}
	id, err := strconv.ParseUint(g.Gid, 10, 32)
	return uint32(id), err
}

// CurrentAccount returns the executor's own user, as the image knows it.
func CurrentAccount() Account {
	a, err := LookupAccount(strconv.Itoa(os.Getuid()))
	if err != nil {
		return Account{User: process.CurrentUser(), Home: "/"}
	}
	a.GID = uint32(os.Getgid())
	return a
}
