package artifact

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/executor/cachedir"
	"github.com/perigee-sched/perigee/executor/process"
)

// Fetcher fetches the artifacts of one task. Its errors name the artifact, and are shown to the job's owner.
type Fetcher struct {
	Owner       process.User  // the task's user
	Team        string        // of its job
	Cache       *Cache        // may be nil
	IdleTimeout time.Duration // timeout of a download without progress
	Timeout     time.Duration // timeout for one artifact
	// Logins by host, each USER:PASSWORD or a token.
	Logins map[string]string
	// Sign returns a short-lived URL for an s3:// artifact.
	Sign func(ctx context.Context, uri string) (string, error)
	// Dirs are directories in which file:// artifacts need no permissions of the parent directories. The task's user
	// still needs those of everything inside.
	Dirs []string

	// Downloads counts the artifacts that were read from their source.
	Downloads int
}

// MaxSize bounds the size of an artifact and of an archive's unpacked content, in bytes.
const MaxSize = 64 << 30

// request is a validated artifact.
type request struct {
	source
	reader string      // see Cache
	name   string      // in the sandbox; an archive is unpacked into the same directory
	format string      // of an archive; "" for a file that is not unpacked
	mode   fs.FileMode // of such a file
}

// Fetch writes an artifact to the sandbox. A cached file is verified again.
func (f *Fetcher) Fetch(ctx context.Context, a api.Artifact, sandbox Sandbox) error {
	return f.fetchThrough(ctx, f.Cache, a, sandbox)
}

// Copy writes an artifact to the sandbox from its tree, or from its source if the tree is nil or damaged. It reports
// whether the files are reflinks.
func (f *Fetcher) Copy(ctx context.Context, a api.Artifact, tree *Tree, sandbox Sandbox) (isReflink bool, err error) {
	if tree == nil {
		return false, f.fetchThrough(ctx, nil, a, sandbox)
	}
	isReflink, err = tree.copyTo(ctx, sandbox)
	if isDiskFull(err) && !cachedir.HasRoom(f.Cache.dir, tree.MaxDiskUsage()) { // they may share a disk
		f.Cache.makeRoom()
		isReflink, err = tree.copyTo(ctx, sandbox)
	}
	if errors.Is(err, ErrDamaged) {
		log.Printf("downloading without the cache: %v", Blame(a, err))
		return false, f.fetchThrough(ctx, nil, a, sandbox)
	}
	if err != nil {
		return false, Blame(a, fmt.Errorf("copy into the sandbox: %w", err))
	}
	return isReflink, nil
}

// fetchThrough is Fetch with a cache, which may be nil.
func (f *Fetcher) fetchThrough(ctx context.Context, cache *Cache, a api.Artifact, sandbox Sandbox) error {
	return f.do(ctx, a, func(ctx context.Context, r *request) error {
		w, err := sandbox.newWriter()
		if err != nil {
			return err
		}
		defer w.close()
		write := func(file *os.File) error { return r.writeVerified(ctx, cache, file) }
		if r.format != "" {
			return w.unpackFile(ctx, r, write)
		}
		if err := sandbox.checkUnused(r.name); err != nil {
			return err
		}
		return w.writeFile(r.name, r.mode, time.Time{}, func(file rawFile) error { return file.asFile(write) })
	})
}

// Tree returns an artifact's tree in the cache, which it creates if necessary. The caller must close it. Tree returns
// nil if the artifact cannot be cached.
func (f *Fetcher) Tree(ctx context.Context, a api.Artifact) (tree *Tree, err error) {
	if f.Cache == nil || a.SHA256 == "" {
		return nil, nil
	}
	err = f.do(ctx, a, func(ctx context.Context, r *request) error {
		tree, err = f.Cache.openTree(ctx, r.treeKey(), func(dir string) (treeSummary, error) {
			return r.stream(ctx, dir)
		})
		if errors.As(err, new(*cacheError)) {
			log.Printf("downloading without the cache: %v", err)
			return nil
		} else if err == nil {
			tree.file = r.fileName()
		}
		return err
	})
	return tree, err
}

// PrivateTree creates an artifact's tree outside of the cache, in the new directory dir.
func (f *Fetcher) PrivateTree(ctx context.Context, a api.Artifact, dir string) (*Tree, error) {
	tree := &Tree{Dir: dir}
	return tree, f.do(ctx, a, func(ctx context.Context, r *request) (err error) {
		tree.file = r.fileName()
		tree.treeSummary, err = r.stream(ctx, dir)
		return err
	})
}

// do validates an artifact, and calls fetch with the timeout.
func (f *Fetcher) do(ctx context.Context, a api.Artifact, fetch func(context.Context, *request) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, f.Timeout, fmt.Errorf("not fetched within %s", f.Timeout))
	defer cancel()
	uri, err := url.Parse(a.URI)
	if err != nil {
		return fmt.Errorf("artifact %q is not a URI", secret.MaskText(a.URI))
	}
	r, err := f.newRequest(a, uri)
	if err == nil {
		err = fetch(ctx, r)
		if r.wasOpened {
			f.Downloads++
		}
	}
	if err == nil {
		return nil
	}
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		err = cause
	}
	return Blame(a, err)
}

// Blame adds the artifact to an error.
func Blame(a api.Artifact, err error) error {
	return fmt.Errorf("artifact %s: %w", secret.MaskURL(a.URI), err)
}

func (f *Fetcher) newRequest(a api.Artifact, uri *url.URL) (r *request, err error) {
	want := strings.ToLower(a.SHA256)
	r = &request{mode: 0o755, source: source{
		uri: uri, owner: f.Owner, idle: f.IdleTimeout, want: want, login: f.Logins[uri.Host], dirs: f.Dirs,
		sign: func(ctx context.Context) (string, error) { return f.Sign(ctx, a.URI) },
	}}
	r.reader = fmt.Sprint(f.Owner.UID, "-", url.PathEscape(f.Team))
	if a.Executable != nil && !*a.Executable {
		r.mode = 0o644
	}
	r.name, err = fileName(a, uri)
	if err != nil {
		return nil, err
	}
	r.format, err = archiveFormat(a, r.name, uri)
	if err != nil {
		return nil, err
	}
	if b, err := hex.DecodeString(want); want != "" && (err != nil || len(b) != 32) {
		return nil, fmt.Errorf("sha256 %q is not 64 hexadecimal digits", a.SHA256)
	}
	if want == "" && uri.Scheme != "file" {
		return nil, errors.New("sha256 is missing: it is optional only for file://")
	}
	return r, nil
}

// fileName returns the name of the artifact's only file, or "" for an archive.
func (r *request) fileName() string {
	if r.format != "" {
		return ""
	}
	return r.name
}

// writeVerified writes the verified artifact to file.
func (r *request) writeVerified(ctx context.Context, cache *Cache, file *os.File) error {
	if r.want != "" && cache != nil {
		err := cache.Place(ctx, r.want, r.reader, file, r.copyTo)
		if !errors.As(err, new(*cacheError)) {
			return err
		}
		log.Printf("downloading without the cache: %v", err)
	}
	return r.copyTo(ctx, file)
}

// stream unpacks the artifact into dir while it downloads. Until stream has succeeded, dir has unverified files, so
// no task may have access to it.
func (r *request) stream(ctx context.Context, dir string) (summary treeSummary, err error) {
	err = r.read(ctx, func(body io.Reader) error {
		if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o755)); err != nil { // a retry starts again
			return err
		}
		root, err := os.OpenRoot(dir)
		if err != nil {
			return err
		}
		defer root.Close()
		w, err := Sandbox{Root: root, Owner: r.owner}.newWriter()
		if err != nil {
			return err
		}
		defer w.close()
		err = w.asOwner(func() error { return w.writeStream(ctx, r, body) })
		summary = w.written
		return err
	})
	return summary, err
}

func (w *writer) writeStream(ctx context.Context, r *request, body io.Reader) error {
	write := func(file *os.File) error {
		_, err := w.copy(file, body)
		return err
	}
	switch r.format {
	case "":
		return w.writeFile(r.name, r.mode, time.Time{}, func(file rawFile) error { return file.asFile(write) })
	case ".zip": // its index is at the end
		return w.unpackFile(ctx, r, write)
	}
	return w.unpack(ctx, r.format, body, path.Dir(r.name))
}

// unpackFile unpacks an archive from a temporary file, which write fills.
func (w *writer) unpackFile(ctx context.Context, r *request, write func(*os.File) error) error {
	file, err := createUnlinked(w.Root, ".perigee-archive")
	if err != nil {
		return err
	}
	defer file.Close()
	if err := write(file); err != nil {
		return err
	}
	if _, err := file.Seek(0, io.SeekStart); err != nil {
		return err
	}
	w.written = treeSummary{} // the archive does not stay
	return w.unpack(ctx, r.format, file, path.Dir(r.name))
}

// createUnlinked returns a temporary file that has no name, and so is gone even if the executor is killed.
func createUnlinked(dir *os.Root, name string) (*os.File, error) {
	file, err := dir.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return nil, err
	}
	if err := dir.Remove(name); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

// fileName returns the artifact's name in the sandbox.
func fileName(a api.Artifact, uri *url.URL) (string, error) {
	name := a.Name
	if name == "" {
		name = path.Base(uri.Path)
	}
	name = path.Clean(name)
	if name == "." || name == "/" || !filepath.IsLocal(name) {
		return "", fmt.Errorf("%q is not a name in the sandbox: give the artifact a name", name)
	}
	if isReserved(name) {
		return "", fmt.Errorf("the name %s is reserved: give the artifact another one", name)
	}
	return name, nil
}

// isReserved reports whether Mesos uses the name in the sandbox.
func isReserved(name string) bool {
	return name == "stdout" || name == "stderr" || strings.HasPrefix(name, api.VolumeDir(""))
}

// archiveFormat returns the archive's format, or "" if the artifact is not to be unpacked.
func archiveFormat(a api.Artifact, name string, uri *url.URL) (string, error) {
	if a.Unpack != nil && !*a.Unpack {
		return "", nil
	}
	for _, s := range []string{name, uri.Path} {
		for _, format := range []string{".tar.gz", ".tgz", ".tar", ".zip"} {
			if strings.HasSuffix(strings.ToLower(s), format) {
				return format, nil
			}
		}
	}
	if a.Unpack != nil {
		return "", fmt.Errorf("cannot unpack %s: its name must end in .tar, .tar.gz, .tgz or .zip", name)
	}
	return "", nil
}

// rewind truncates file. It skips empty files, because ext4 syncs truncated files to disk when they are
// closed.
func rewind(file *os.File) error {
	end, err := file.Seek(0, io.SeekEnd)
	if err != nil || end == 0 {
		return err
	}
	if err := file.Truncate(0); err != nil {
		return err
	}
	_, err = file.Seek(0, io.SeekStart)
	return err
}
