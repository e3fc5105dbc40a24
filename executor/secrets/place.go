package secrets

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/lockfile"
	"github.com/perigee-sched/perigee/executor/process"
)

// memory is a file system in memory. Every Linux machine has it, and so has every container of Mesos, some their own.
const memory = "/dev/shm"

// prefix begins the names of all directories with secrets.
const prefix = "perigee-secrets-"

// place is a directory in memory with the files of a task. The sandbox would not do: everyone who may see the job can read
// the files there. It is reached by descriptors, since a container with another image has another file system.
type place struct {
	name  string
	above *os.Root // memory
	dir   *os.Root
	lock  *os.File // tells Sweep that this process lives
	owner process.User
}

// Place makes a directory with the task's files for a user, and returns its path, "" if there are no files. It must be called
// on a thread that sees the files of the user's processes. In other containers, the path is the same as in the first, so that
// one link in the sandbox works in all of them. Close removes the directory, and so does remove.
func (s *Secrets) Place(owner process.User) (path string, remove func(), err error) {
	if s == nil {
		return "", func() {}, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(s.task.Wants)), func(name string) bool { return !s.task.Wants[name].File })
	if len(names) == 0 {
		return "", func() {}, nil
	}
	name := ""
	if len(s.places) > 0 {
		name = s.places[0].name
	}
	p, err := newPlace(owner, name)
	if err != nil {
		return "", nil, fmt.Errorf("make a directory for secrets: %w", err)
	}
	s.places = append(s.places, p)
	for _, name := range names {
		if err := p.write(name, s.task.Wants[name], s.values[name]); err != nil {
			return "", nil, fmt.Errorf("secret %s: %w", name, err) // Close removes the directory
		}
	}
	return filepath.Join(memory, p.name), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if i := slices.Index(s.places, p); i >= 0 {
			s.places = slices.Delete(s.places, i, i+1)
			_ = p.remove() // the container's end removes it, too
		}
	}, nil
}

// newPlace makes a directory. Without a name, it chooses a random one.
func newPlace(owner process.User, name string) (p *place, err error) {
	var is unix.Statfs_t
	if err := unix.Statfs(memory, &is); err != nil || is.Type != unix.TMPFS_MAGIC {
		return nil, fmt.Errorf("%s has to be a tmpfs, so that secrets do not reach a disk", memory)
	}
	p = &place{owner: owner}
	defer func() {
		if err != nil {
			_ = p.remove()
		}
	}()
	if p.above, err = os.OpenRoot(memory); err != nil {
		return nil, err
	}
	for p.lock == nil { // Sweep of another executor may lock it first, and remove it
		p.name = cmp.Or(name, prefix+strings.ToLower(rand.Text()[:16]))
		name = "" // taken if the agent lets containers share /dev/shm; the link then leads to the first directory
		if p.lock, err = lockfile.Try(filepath.Join(memory, p.name+lockSuffix), syscall.LOCK_EX); err != nil {
			return nil, err
		}
	}
	if err := p.above.Mkdir(p.name, 0o700); err != nil {
		return nil, err
	}
	if p.dir, err = p.above.OpenRoot(p.name); err != nil {
		return nil, err
	}
	return p, p.own(".")
}

func (p *place) own(name string) error {
	if p.owner.IsOwn() {
		return nil
	}
	return p.dir.Lchown(name, int(p.owner.UID), int(p.owner.GID))
}

// write makes a file, or replaces it at once: a process reads either the old value or the new one. The directory is the
// user's, so nothing here follows links.
func (p *place) write(name string, as api.Secret, value []byte) error {
	const next = ".next" // no secret begins with a dot
	if err := p.dir.RemoveAll(next); err != nil {
		return err
	}
	f, err := p.dir.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(value)
	if err = errors.Join(err, f.Chmod(fs.FileMode(as.Permissions())), f.Close()); err != nil {
		return err
	}
	return errors.Join(p.own(next), p.dir.Rename(next, name))
}

func (p *place) remove() (err error) {
	if p.dir != nil {
		err = p.dir.Close()
	}
	if p.lock != nil {
		err = errors.Join(err, p.above.RemoveAll(p.name), p.above.Remove(p.name+lockSuffix), p.lock.Close())
	}
	if p.above != nil {
		err = errors.Join(err, p.above.Close())
	}
	return err
}

// lockSuffix ends the name of the file that the executor locks for as long as it lives.
const lockSuffix = ".lock"

// Sweep removes what killed executors have left in memory.
func Sweep() error {
	found, err := filepath.Glob(filepath.Join(memory, prefix+"*"+lockSuffix))
	for _, name := range found {
		lock, failed := lockfile.Try(name, syscall.LOCK_EX)
		if errors.Is(failed, fs.ErrPermission) {
			continue // of another user
		}
		err = errors.Join(err, failed)
		if lock != nil {
			err = errors.Join(err, os.RemoveAll(strings.TrimSuffix(name, lockSuffix)), os.Remove(name), lock.Close())
		}
	}
	return err
}
