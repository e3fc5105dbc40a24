package tasklog

import (
	"cmp"
	"context"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/execstream"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// Overlay is the sandbox of a task whose artifacts are mounted as an overlay. Its agent sees only the upper directory,
// which has the files that the task has written. So while the task runs, its executor serves the merged view.
type Overlay struct {
	*Sandbox
	// Executor sends a request to the task's executor. It is nil for the agent's view.
	Executor func(context.Context, execstream.FileRequest) (*execstream.FileResponse, error)
}

// logPath matches the logs of a task and of its executor, which no artifact has.
var logPath = lazyregexp.New(`^(\.logs(/.*)?|(logs/([^/]+/)?)?std(out|err)(\.\d+)?)$`)

// ask returns the executor's response about a file, or nil if the agent has the answer.
func (o *Overlay) ask(ctx context.Context, file string, r execstream.FileRequest) (*execstream.FileResponse, error) {
	if o.Executor == nil || logPath().MatchString(file) {
		return nil, nil
	}
	if err := o.CheckServed(file); err != nil {
		return nil, err
	}
	r.Path = []byte(file)
	resp, err := o.Executor(ctx, r)
	if err != nil {
		return nil, newError(NoExecutor, "only the task's executor sees the files of its artifacts, but %v", err)
	}
	switch resp.Failure {
	case "":
		// A link must not show more than its target would.
		_, err := CleanPath(resp.Resolved)
		return resp, cmp.Or(err, o.CheckServed(resp.Resolved))
	case execstream.AskAgent:
		return nil, nil
	case execstream.NotFound:
		return nil, newError(NotFound, "the sandbox on %s has no %s", o.host, file)
	case execstream.Outside:
		return nil, newError(OutsideSandbox, "%s leads out of the sandbox", file)
	case execstream.NotRegular:
		return nil, newError(InvalidPath, "%s is not a regular file", cmp.Or(file, "the sandbox"))
	default:
		return nil, newError(BadAgent, "the executor on %s cannot read %s: %s",
			o.host, cmp.Or(file, "the sandbox"), resp.Message)
	}
}

// List returns the files of a directory. It fails rather than leave out those of artifacts.
func (o *Overlay) List(ctx context.Context, dir string) ([]api.File, error) {
	resp, err := o.ask(ctx, dir, execstream.FileRequest{List: true})
	if err != nil {
		return nil, err
	}
	if resp == nil {
		files, err := o.Sandbox.List(ctx, dir)
		// A character device is a whiteout: it marks a file of an artifact that the task has removed.
		return slices.DeleteFunc(files, func(f api.File) bool { return strings.HasPrefix(f.Mode, "c") }), err
	}
	for i := range resp.Entries {
		resp.Entries[i].Path = path.Join(dir, path.Base(resp.Entries[i].Path))
	}
	slices.SortFunc(resp.Entries, func(a, b api.File) int { return cmp.Compare(a.Path, b.Path) })
	return resp.Entries, nil
}

// orAgent calls read if ask has returned no response. Without the executor, the agent still has the files that the task
// has written, but cannot tell that another one does not exist.
func orAgent(askErr error, read func() error) error {
	if askErr != nil && !hasKind(askErr, NoExecutor) {
		return askErr
	}
	if err := read(); err != nil {
		return cmp.Or(askErr, err)
	}
	return nil
}

// Read is like Sandbox.Read.
func (o *Overlay) Read(ctx context.Context, file string, offset, length int64) (data []byte, at int64, err error) {
	request := execstream.FileRequest{Offset: offset, Length: length}
	if offset == -1 {
		request = execstream.FileRequest{}
	} else if length < 0 {
		request.Length = maxRead
	}
	resp, err := o.ask(ctx, file, request)
	switch {
	case resp == nil || err != nil:
		err = orAgent(err, func() (err error) {
			data, at, err = o.Sandbox.Read(ctx, file, offset, length)
			return err
		})
		return data, at, err
	case offset == -1:
		return nil, resp.Size, nil
	}
	return resp.Data, offset, nil
}

// Size returns the size of a file.
func (o *Overlay) Size(ctx context.Context, file string) (int64, error) {
	_, size, err := o.Read(ctx, file, -1, -1)
	return size, err
}

// Download is like Sandbox.Download.
func (o *Overlay) Download(ctx context.Context, file string) (body io.ReadCloser, size int64, err error) {
	resp, err := o.ask(ctx, file, execstream.FileRequest{})
	if resp == nil || err != nil {
		err = orAgent(err, func() (err error) {
			body, size, err = o.Sandbox.Download(ctx, file)
			return err
		})
		return body, size, err
	}
	ctx, cancel := context.WithCancel(ctx)
	return &download{ctx: ctx, cancel: cancel, overlay: o, file: file, first: resp.FileResult}, resp.Size, nil
}

// download reads as many bytes as a file had at first. It fails if the file is replaced or truncated meanwhile.
type download struct {
	ctx     context.Context
	cancel  context.CancelFunc
	overlay *Overlay
	file    string
	first   execstream.FileResult
	offset  int64
	unread  []byte
}

func (d *download) Read(p []byte) (int, error) {
	if len(d.unread) == 0 {
		if d.offset >= d.first.Size {
			return 0, io.EOF
		}
		resp, err := d.overlay.ask(d.ctx, d.file,
			execstream.FileRequest{Offset: d.offset, Length: d.first.Size - d.offset})
		if err := cmp.Or(err, d.ctx.Err()); err != nil {
			return 0, err
		}
		if resp == nil || resp.Inode != d.first.Inode || len(resp.Data) == 0 {
			return 0, newError(NotFound, "%s was replaced, truncated or unmounted during the download", d.file)
		}
		d.unread, d.offset = resp.Data, d.offset+int64(len(resp.Data))
	}
	n := copy(p, d.unread)
	d.unread = d.unread[n:]
	return n, nil
}

func (d *download) Close() error {
	d.cancel()
	return nil
}
