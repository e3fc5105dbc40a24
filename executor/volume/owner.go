package volume

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"os"
	"syscall"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

// Prepare initializes a locked volume if it is new, and gives its data to a user. Only a new volume needs free space.
// inImage means that the user is not one of the agent's, and reaches the data through a mount.
func (v *Volume) Prepare(ctx context.Context, user process.User, inImage bool) error {
	if err := v.restrict(user, inImage); err != nil {
		return fmt.Errorf("restrict access: %w", err)
	}
	isNew, err := v.verify() // again, since the last holder of the lock may have changed it
	if err == nil && isNew {
		err = v.initialize()
	}
	if err != nil {
		return err
	}
	if os.Getuid() != 0 {
		user = process.CurrentUser() // tasks keep the executor's group, whichever the image has
	}
	if err := v.setOwner(ctx, user); err != nil {
		return fmt.Errorf("give it to user %s: %w", user.Name, err)
	}
	return nil
}

// BelongsTo reports whether a user owns the directory of the data, which is the last file to change its owner.
func (v *Volume) BelongsTo(user process.User) bool {
	info, err := v.root.Lstat(api.VolumeData)
	return err == nil && info.Sys().(*syscall.Stat_t).Uid == user.UID
}

// restrict closes the volume's directory, which Mesos leaves open to all users of the agent.
func (v *Volume) restrict(user process.User, inImage bool) error {
	if os.Getuid() != 0 {
		err := v.root.Chmod(".", 0o700)
		if errors.Is(err, fs.ErrPermission) { // an agent with --volume_gid_range remains the owner
			log.Printf("volume %s stays open to other users: %v", v.Name, err)
			return nil
		}
		return err
	}
	mode := fs.FileMode(0o710)
	if inImage {
		mode = 0o700
	}
	return errors.Join(v.root.Lchown(".", 0, int(user.GID)), v.root.Chmod(".", mode))
}

// setOwner gives all files to a user, unless the last task had the same one. For root, they stay as they are: an
// image's entrypoint often gives them to the user that it switches to.
func (v *Volume) setOwner(ctx context.Context, user process.User) error {
	owner := fmt.Sprintf("%d:%d", user.UID, user.GID)
	if last, _ := v.readLine(ownerFile); last == owner {
		return nil
	}
	// After an interruption, the files have two owners, and the next task starts over whichever user it has.
	if err := errors.Join(v.root.RemoveAll(ownerFile), v.syncDir()); err != nil {
		return err
	}
	if v.KeepsOwners && v.Used {
		return nil // the job's next task gets the files that this one creates
	}
	if user.UID != 0 {
		if err := (chowner{user, map[inode]uint64{}}).chown(ctx, v.root, api.VolumeData); err != nil {
			return err
		}
	}
	if err := v.writeLine(ownerFile, owner); err != nil { // the disk may be full
		log.Printf("the next task will set the owner of volume %s again: %v", v.Name, err)
	}
	return nil
}

type inode struct{ device, number uint64 }

// chowner changes the owner of a tree. It follows no symbolic links, and skips files with a hard link outside the tree.
type chowner struct {
	user  process.User
	links map[inode]uint64 // how many were found, for files with several
}

func (c chowner) chown(ctx context.Context, parent *os.Root, name string) error {
	info, err := parent.Lstat(name)
	if err != nil {
		return err
	}
	stat := info.Sys().(*syscall.Stat_t)
	if info.IsDir() {
		if err := c.chownEntries(ctx, parent, name); err != nil {
			return err
		}
	} else if stat.Nlink > 1 {
		file := inode{stat.Dev, stat.Ino}
		c.links[file]++
		if c.links[file] < uint64(stat.Nlink) {
			return nil
		}
		delete(c.links, file)
	}
	return parent.Lchown(name, int(c.user.UID), int(c.user.GID))
}

func (c chowner) chownEntries(ctx context.Context, parent *os.Root, name string) error {
	root, err := parent.OpenRoot(name)
	if err != nil {
		return err
	}
	defer root.Close()
	dir, err := root.Open(".")
	if err != nil {
		return err
	}
	defer dir.Close()
	for ctx.Err() == nil {
		names, err := dir.Readdirnames(256)
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		for _, name := range names {
			if err := c.chown(ctx, root, name); err != nil {
				return err
			}
		}
	}
	return context.Cause(ctx)
}
