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
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/lockfile"
)

// tmpfs exists on every Linux machine and in every Mesos container. Some containers have their own.
const tmpfs = "/dev/shm"

// prefix begins the names of all directories with secrets. The dot hides them from an entrypoint's `rm -rf /dev/shm/*`.
const prefix = ".perigee-secrets-"

// directory holds a task's secret files in memory, because every viewer of a job can read its sandbox. It is accessed
// through descriptors, since a container with another image has another file system.
type directory struct {
	name   string
	parent *os.Root // tmpfs
	dir    *os.Root
	lock   *os.File // shows Sweep that this process is alive
	Access
}

// Access is who may read secret files.
type Access struct {
	Owner  process.User
	Owners map[string]process.User // of single files, in place of Owner
	// Private means that only the task sees the tmpfs. Then all users may enter the directory and read the task's
	// identity, since an entrypoint may switch to another.
	Private bool
}

// WriteFiles creates a directory with the task's files for a user, and returns its path, or "" if there are no files.
// It must be called on a thread in the mount namespace of the user's processes. The path is the same in all containers,
// so that one link in the sandbox works in each. Both Close and remove delete the directory.
func (s *Secrets) WriteFiles(access Access) (path string, remove func(), err error) {
	if s == nil {
		return "", func() {}, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.task.Identity == nil &&
		!slices.ContainsFunc(slices.Collect(maps.Values(s.task.Secrets)), func(s api.Secret) bool { return s.File }) {
		return "", func() {}, nil
	}
	name := ""
	if len(s.dirs) > 0 {
		name = s.dirs[0].name
	}
	d, err := newDirectory(access, name)
	if err != nil {
		return "", nil, fmt.Errorf("make a directory for secrets: %w", err)
	}
	s.dirs = append(s.dirs, d)
	if err := d.write(s.task.Secrets, s.files()); err != nil {
		return "", nil, err // Close removes the directory
	}
	if !d.Private && s.stopRestoring == nil {
		s.stopRestoring = s.startRestoring()
	}
	return filepath.Join(tmpfs, d.name), func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		if i := slices.Index(s.dirs, d); i >= 0 {
			s.dirs = slices.Delete(s.dirs, i, i+1)
			_ = d.remove() // the container's end removes it, too
		}
	}, nil
}

// files returns the content of a complete directory, by name. The caller holds mu.
func (s *Secrets) files() map[string][]byte {
	files := maps.Clone(s.values)
	maps.Copy(files, s.caFile())
	maps.DeleteFunc(files, func(name string, _ []byte) bool { return isVariable(s.task.Secrets, name) })
	return files
}

// caFile returns the file that PERIGEE_CA names, if the task has one. It is not among the values, which are masked.
func (s *Secrets) caFile() map[string][]byte {
	ca := s.task.Trust.Get().CA
	if id := s.task.Identity; id == nil || !id.API || ca == "" {
		return nil
	}
	return map[string][]byte{api.IdentityCAFile: []byte(ca)}
}

// UpdateCAFile writes the file that PERIGEE_CA names again, after Task.Trust has changed.
func (s *Secrets) UpdateCAFile() (err error) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, d := range s.dirs {
		err = errors.Join(err, d.write(s.task.Secrets, s.caFile()))
	}
	return err
}

// newDirectory makes a directory. Without a name, it chooses a random one.
func newDirectory(access Access, name string) (_ *directory, err error) {
	var stat unix.Statfs_t
	if err := unix.Statfs(tmpfs, &stat); err != nil || stat.Type != unix.TMPFS_MAGIC {
		return nil, fmt.Errorf("%s has to be a tmpfs, so that secrets do not reach a disk", tmpfs)
	}
	d := &directory{Access: access}
	defer func() {
		if err != nil {
			_ = d.remove()
		}
	}()
	d.parent, err = os.OpenRoot(tmpfs)
	if err != nil {
		return nil, err
	}
	for d.lock == nil { // Sweep of another executor may lock it first, and remove it
		d.name = cmp.Or(name, prefix+strings.ToLower(rand.Text()[:16]))
		name = "" // taken if the agent lets containers share /dev/shm; the link then leads to the first directory
		d.lock, err = lockfile.Try(filepath.Join(tmpfs, d.name+lockSuffix), syscall.LOCK_EX)
		if err != nil {
			return nil, err
		}
	}
	return d, d.create()
}

// create makes and opens the directory. It never takes over an existing one, which any user may have made.
func (d *directory) create() error {
	if err := d.parent.Mkdir(d.name, 0o700); err != nil {
		return err
	}
	dir, err := d.parent.OpenRoot(d.name)
	if err != nil {
		return err
	}
	if d.dir != nil {
		d.dir.Close()
	}
	d.dir = dir
	if d.Private {
		err = d.dir.Chmod(".", 0o755)
	}
	return errors.Join(err, d.chown(".", d.Owner))
}

func (d *directory) chown(name string, owner process.User) error {
	if os.Getuid() != 0 {
		return nil
	}
	return d.dir.Lchown(name, int(owner.UID), int(owner.GID))
}

// write creates or replaces the files among values. It stages all before it renames any, so that a full tmpfs cannot
// leave a new certificate next to an old key. The user owns the directory, so nothing here follows links.
func (d *directory) write(specs map[string]api.Secret, values map[string][]byte) error {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(values)),
		func(name string) bool { return isVariable(specs, name) })
	staged := func(i int) string { return fmt.Sprint(".next", i) } // no secret begins with a dot
	for i, name := range names {
		spec, isSecret := specs[name]
		if !isSecret && d.Private {
			spec.Mode = "0444"
		}
		owner, ok := d.Owners[name]
		if !ok {
			owner = d.Owner
		}
		if err := d.stage(staged(i), spec, owner, values[name]); err != nil {
			return fmt.Errorf("secret %s: %w", name, err)
		}
	}
	for i, name := range names {
		if err := d.dir.Rename(staged(i), name); err != nil {
			return fmt.Errorf("secret %s: %w", name, err)
		}
	}
	return nil
}

func (d *directory) stage(next string, spec api.Secret, owner process.User, value []byte) error {
	if err := d.dir.RemoveAll(next); err != nil {
		return err
	}
	f, err := d.dir.OpenFile(next, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(value)
	if err = errors.Join(err, f.Chmod(fs.FileMode(spec.Permissions())), f.Close()); err != nil {
		return err
	}
	return d.chown(next, owner)
}

func (d *directory) remove() (err error) {
	if d.dir != nil {
		err = d.dir.Close()
	}
	if d.lock != nil {
		err = errors.Join(err, d.parent.RemoveAll(d.name), d.parent.Remove(d.name+lockSuffix), d.lock.Close())
	}
	if d.parent != nil {
		err = errors.Join(err, d.parent.Close())
	}
	return err
}

// lockSuffix ends the name of the file that the executor locks for as long as it lives.
const lockSuffix = ".lock"

// Sweep removes the secret directories of killed executors.
func Sweep() error {
	found, err := filepath.Glob(filepath.Join(tmpfs, "*"+prefix[1:]+"*"+lockSuffix)) // older ones used no dot
	for _, name := range found {
		lock, lockErr := lockfile.Try(name, syscall.LOCK_EX)
		if errors.Is(lockErr, fs.ErrPermission) {
			continue // of another user
		}
		err = errors.Join(err, lockErr)
		if lock != nil {
			err = errors.Join(err, os.RemoveAll(strings.TrimSuffix(name, lockSuffix)), os.Remove(name), lock.Close())
		}
	}
	return err
}
