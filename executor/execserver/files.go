package execserver

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"os"
	"os/user"
	"path"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/executor/rootfs"
	"github.com/perigee-sched/perigee/internal/execstream"
)

// Sandbox describes how to serve the files of a task.
type Sandbox struct {
	Key   string // ExecKey of its definition
	Trust *leader.Trust
	Root  *os.Root // as the task sees it
	Path  string   // of Root for the task, to follow absolute links that stay inside
}

// browser serves a sandbox as an agent would.
type browser struct {
	Sandbox
	mu       sync.RWMutex // read-locked while Root is in use, but never during a send
	isClosed bool
}

// failure is an error that schedulers tell apart.
type failure execstream.Failure

func (f failure) Error() string { return string(f) }

func (b *browser) stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isClosed = true
}

// use calls f unless the task's files are gone.
func (b *browser) use(f func() error) error {
	b.mu.RLock()
	defer b.mu.RUnlock()
	if b.isClosed {
		return failure(execstream.AskAgent)
	}
	return f()
}

// serve responds to requests until the scheduler closes the connection.
func (b *browser) serve(conn *execstream.Conn) error {
	for {
		kind, payload, err := conn.Receive()
		if err != nil {
			return nil
		}
		var request execstream.FileRequest
		if kind != execstream.Browse || json.Unmarshal(payload, &request) != nil {
			return errors.New("the scheduler's message is not a request for files")
		}
		var result execstream.FileResult
		var known failure
		switch err := b.respond(conn, request, &result); {
		case err == nil:
		case errors.As(err, &known):
			result.Failure = execstream.Failure(known)
		case errors.Is(err, rootfs.ErrOutside):
			result.Failure = execstream.Outside
		case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR), errors.Is(err, syscall.ENAMETOOLONG),
			errors.Is(err, syscall.ELOOP):
			result.Failure = execstream.NotFound
		default:
			result.Failure, result.Message = execstream.Failed, err.Error()
		}
		if err := conn.SendJSON(execstream.Result, result); err != nil {
			return err
		}
	}
}

// respond sends the entries or the content for a request.
func (b *browser) respond(conn *execstream.Conn, request execstream.FileRequest, result *execstream.FileResult) error {
	var f *os.File
	err := b.use(func() (err error) {
		result.Resolved, err = rootfs.ResolveInSandbox(b.Root, b.Path, string(request.Path))
		if err == nil {
			f, err = b.open(result.Resolved)
		}
		return err
	})
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	switch {
	case err != nil:
		return err
	case request.List && info.IsDir():
		return b.list(conn, f, result.Resolved)
	case request.List:
		return nil // an agent, too, lists a file as empty
	case !info.Mode().IsRegular():
		return failure(execstream.NotRegular)
	}
	result.Size, result.Inode = info.Size(), info.Sys().(*syscall.Stat_t).Ino
	offset := min(max(request.Offset, 0), info.Size())
	data := make([]byte, max(min(request.Length, execstream.MaxRead, info.Size()-offset), 0))
	n, err := f.ReadAt(data, offset)
	if err != nil && err != io.EOF {
		return err
	}
	return conn.Send(execstream.Content, data[:n])
}

// open opens a directory or a regular file. It leaves other mounts to the agent, which decides what it shows of them:
// the task's namespace may have some that are not for viewers.
func (b *browser) open(name string) (*os.File, error) {
	info, err := b.Root.Stat(name)
	if err != nil {
		return nil, err
	}
	if !info.IsDir() && !info.Mode().IsRegular() { // opening a device may have effects
		return nil, failure(execstream.NotRegular)
	}
	top, err := b.Root.Open(".")
	if err != nil {
		return nil, err
	}
	defer top.Close()
	f, err := b.Root.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOCTTY, 0)
	if err != nil {
		return nil, err
	}
	want, topErr := rootfs.MountID(top)
	got, err := rootfs.MountID(f)
	err = errors.Join(topErr, err)
	if err == nil && got != want {
		err = failure(execstream.AskAgent)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// list sends the entries of a directory in batches, which limits the executor's memory.
func (b *browser) list(conn *execstream.Conn, f *os.File, dir string) error {
	const batchSize = 256
	owners := map[[2]uint32][2]string{}
	for {
		names, err := f.Readdirnames(batchSize)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		var entries []api.File
		err = b.use(func() error {
			for _, name := range names {
				info, err := b.stat(path.Join(dir, name))
				if err == nil {
					entries = append(entries, describe(name, info, owners))
				} else if !errors.Is(err, fs.ErrNotExist) {
					return err
				}
			}
			return nil
		})
		if err == nil {
			err = conn.SendJSON(execstream.Entries, entries)
		}
		if err != nil {
			return err
		}
	}
}

// stat describes a file, or the target of a link if that is in the sandbox.
func (b *browser) stat(name string) (fs.FileInfo, error) {
	info, err := b.Root.Lstat(name)
	if err != nil || info.Mode().Type() != fs.ModeSymlink {
		return info, err
	}
	resolved, err := rootfs.ResolveInSandbox(b.Root, b.Path, name)
	if err != nil {
		return info, nil
	}
	return b.Root.Lstat(resolved)
}

// describe returns the entry of a file. owners caches the names of users and groups.
func describe(name string, info fs.FileInfo, owners map[[2]uint32][2]string) api.File {
	stat := info.Sys().(*syscall.Stat_t)
	ids := [2]uint32{stat.Uid, stat.Gid}
	names, isKnown := owners[ids]
	if !isKnown {
		names = [2]string{strconv.FormatUint(uint64(stat.Uid), 10), strconv.FormatUint(uint64(stat.Gid), 10)}
		if u, err := user.LookupId(names[0]); err == nil {
			names[0] = u.Username
		}
		if g, err := user.LookupGroupId(names[1]); err == nil {
			names[1] = g.Name
		}
		owners[ids] = names
	}
	const types = "?pc?d?b?-?l?s???" // as ls shows them, by the bits S_IFMT
	return api.File{
		Path: name, Directory: info.IsDir(), Size: info.Size(), User: names[0], Group: names[1],
		Mode:     string(types[stat.Mode>>12&15]) + info.Mode().Perm().String()[1:],
		Modified: time.Unix(info.ModTime().Unix(), 0).UTC(),
	}
}
