package httpapi

import (
	"context"
	"encoding/base64"
	"io"
	"mime"
	"net/http"
	"path"
	"strconv"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/tasks/tasklog"
)

type listFilesInput struct {
	SandboxPath
	Source string `query:"source" enum:"agent" doc:"Do not ask the task's executor. If its artifacts are mounted, the list lacks their files, and incomplete says so"`
}

func (s fileHandlers) listFiles(ctx context.Context, in *listFilesInput) (*opResponse[api.FileList], error) {
	box, file, err := s.findSandbox(ctx, &in.SandboxPath)
	if err != nil {
		return nil, err
	}
	var list api.FileList
	if overlay, ok := box.(*tasklog.Overlay); ok && overlay.Executor != nil && in.Source == "agent" {
		overlay.Executor, list.Incomplete = nil, "the agent does not see the files of the task's artifacts"
	}
	files, err := box.List(ctx, file)
	if err != nil {
		return nil, err
	}
	list.Items = append([]api.File{}, files...)
	return reply(list), nil
}

type readFileInput struct {
	SandboxPath
	Offset int64  `query:"offset" doc:"Byte to begin at; a negative number counts from the end of the file"`
	Length int64  `query:"length" default:"-1" minimum:"-1" doc:"Maximum number of bytes; -1 reads to the end"`
	Follow bool   `query:"follow" doc:"Continue as the file grows, until the task has ended"`
	After  string `query:"after" maxLength:"1024" doc:"With follow: the last bytes that you read, in base64url. The scheduler looks for them at offset, then in the whole file and the rotated ones"`
}

func (s fileHandlers) readFile(ctx context.Context, in *readFileInput) (*huma.StreamResponse, error) {
	if in.Follow {
		return s.followFile(ctx, in)
	}
	box, file, err := s.findSandbox(ctx, &in.SandboxPath)
	if err != nil {
		return nil, err
	}
	// Report errors before the first byte.
	size, err := box.Size(ctx, file)
	if err != nil {
		return nil, err
	}
	from, to := tasklog.Range(in.Offset, in.Length, size)
	first, _, err := box.Read(ctx, file, from, to-from)
	if err != nil {
		return nil, err
	}
	return stream(func(ctx context.Context, w *responseWriter) {
		setBinaryHeaders(w)
		w.Header().Set(api.HeaderOffset, strconv.FormatInt(from, 10))
		w.Header().Set(api.HeaderSize, strconv.FormatInt(size, 10))
		w.WriteHeader(http.StatusOK)
		for data := first; len(data) > 0; {
			extendDeadline(w)
			if _, err := w.Write(data); err != nil || w.head {
				return
			}
			if from += int64(len(data)); from >= to {
				return
			}
			var err error
			if data, _, err = box.Read(ctx, file, from, to-from); err != nil {
				panic(http.ErrAbortHandler) // the client must not mistake this for the end of the file
			}
		}
	}), nil
}

func (s fileHandlers) downloadFile(ctx context.Context, in *SandboxPath) (*huma.StreamResponse, error) {
	box, file, err := s.findSandbox(ctx, in)
	if err != nil {
		return nil, err
	}
	body, size, err := box.Download(ctx, file)
	if err != nil {
		return nil, err
	}
	return stream(func(ctx context.Context, w *responseWriter) {
		ctx, cancel := s.credentialContext(ctx)
		defer cancel()
		defer context.AfterFunc(ctx, func() { body.Close() })()
		defer body.Close()
		setBinaryHeaders(w)
		// Mesos does not quote names.
		w.Header().Set("Content-Disposition",
			mime.FormatMediaType("attachment", map[string]string{"filename": path.Base(file)}))
		if size >= 0 {
			w.Header().Set("Content-Length", strconv.FormatInt(size, 10))
		}
		if w.head { // closing the agent's response aborts the download
			w.WriteHeader(http.StatusOK)
			return
		}
		buffer := make([]byte, 64<<10)
		for {
			n, err := body.Read(buffer)
			extendDeadline(w)
			if _, err := w.Write(buffer[:n]); err != nil {
				return
			}
			if err == io.EOF {
				return
			}
			if err != nil {
				panic(http.ErrAbortHandler)
			}
		}
	}), nil
}

// followFile streams a file until the task has ended and everything was read. If it cannot be sure of
// that, it aborts the response.
func (s fileHandlers) followFile(ctx context.Context, in *readFileInput) (*huma.StreamResponse, error) {
	file, err := tasklog.CleanPath(in.Path)
	if err != nil {
		return nil, err
	}
	last, err := base64.RawURLEncoding.DecodeString(in.After)
	if err != nil {
		return nil, invalidInput("query.after", in.After, "is not base64url without padding")
	}
	v, t, err := s.findTask(ctx, in.TaskPath, in.ReadParams)
	if err != nil {
		return nil, err
	}
	if box, err := s.sandboxOf(v, t); err == nil { // report this before the first byte
		if err := box.CheckServed(file); err != nil {
			return nil, err
		}
	}
	if t.State.Terminal() { // a missing file will never appear
		box, err := s.browse(v, t)
		if err != nil {
			return nil, err
		}
		if _, err := box.Size(ctx, file); err != nil {
			return nil, err
		}
	}
	return s.follow(t, "files", "application/octet-stream",
		&fileSource{tasklog.File{Path: file, Offset: in.Offset, Last: last}}), nil
}
