package sandbox

import (
	"fmt"
	"os"
	"os/user"
	"strconv"
)

// Owner is the account that owns a sandbox's files and runs its executor. A nil Owner means this
// process's own account, so that no change is necessary.
type Owner struct {
	Name     string
	UID, GID uint32
	Groups   []uint32 // supplementary groups
}

// LookupOwner finds an account by name. It returns nil for the empty name and for this process's own
// account. Other accounts require root.
func LookupOwner(name string) (*Owner, error) {
	if name == "" {
		return nil, nil
	}
	u, err := user.Lookup(name)
	if err != nil {
		return nil, fmt.Errorf("find user %q: %w", name, err)
	}
	o := &Owner{Name: name}
	o.UID, err = parseID(u.Uid)
	if err != nil {
		return nil, fmt.Errorf("user %q: %w", name, err)
	}
	o.GID, err = parseID(u.Gid)
	if err != nil {
		return nil, fmt.Errorf("user %q: %w", name, err)
	}
	if int(o.UID) == os.Geteuid() {
		return nil, nil
	}
	if os.Geteuid() != 0 {
		return nil, fmt.Errorf("cannot act as user %q: that requires root, and this agent runs as user id %d",
			name, os.Geteuid())
	}
	groups, err := u.GroupIds()
	if err != nil {
		return nil, fmt.Errorf("groups of user %q: %w", name, err)
	}
	for _, g := range groups {
		n, err := parseID(g)
		if err != nil {
			return nil, fmt.Errorf("groups of user %q: %w", name, err)
		}
		o.Groups = append(o.Groups, n)
	}
	return o, nil
}

func parseID(s string) (uint32, error) {
	n, err := strconv.ParseUint(s, 10, 32)
	return uint32(n), err
}

// Chown changes the owner of a file without following links.
func (o *Owner) Chown(path string) error {
	if o == nil {
		return nil
	}
	return os.Lchown(path, int(o.UID), int(o.GID))
}

// Create creates a sandbox directory with mode 0750 that belongs to user. Missing parent directories
// belong to this process's user.
func Create(dir, user string) error {
	owner, err := LookupOwner(user)
	if err != nil {
		return fmt.Errorf("create sandbox: %w", err)
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("create sandbox: %w", err)
	}
	if err := os.Chmod(dir, 0o750); err != nil {
		return fmt.Errorf("create sandbox: %w", err)
	}
	if err := owner.Chown(dir); err != nil {
		return fmt.Errorf("create sandbox: %w", err)
	}
	return nil
}

// OpenLog opens a file in the sandbox dir for appending, creates it if necessary, and gives it to the
// owner.
func OpenLog(dir, name string, owner *Owner) (*os.File, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, fmt.Errorf("open sandbox: %w", err)
	}
	defer root.Close()
	f, err := root.OpenFile(name, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return nil, fmt.Errorf("open sandbox's %s: %w", name, err)
	}
	if owner != nil {
		if err := f.Chown(int(owner.UID), int(owner.GID)); err != nil {
			f.Close()
			return nil, fmt.Errorf("chown sandbox's %s to %s: %w", name, owner.Name, err)
		}
	}
	return f, nil
}
