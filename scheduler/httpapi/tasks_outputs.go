package httpapi

import (
	"context"
	"errors"
	"io"
	"mime"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
	"github.com/perigee-sched/perigee/scheduler/tasks/outputs"
)

type listOutputsInput struct {
	TaskPath
	ReadParams
}

func (s fileHandlers) listOutputs(ctx context.Context, in *listOutputsInput) (*opResponse[api.Outputs], error) {
	_, all, err := s.outputsOf(ctx, in.TaskPath, in.ReadParams)
	if err != nil {
		return nil, err
	}
	return reply(*all), nil
}

// outputsOf returns a task and the index of its uploaded files.
func (s fileHandlers) outputsOf(
	ctx context.Context, p TaskPath, params ReadParams,
) (*record.Task, *api.Outputs, error) {
	_, t, err := s.findTask(ctx, p, params)
	switch {
	case err != nil:
		return nil, nil, err
	case s.Outputs == nil:
		return nil, nil, errNoOutputs("this cluster keeps no outputs: outputs.url is not configured")
	}
	index, err := outputs.ReadIndex(ctx, s.Outputs, t)
	switch {
	case err == nil:
		return t, index, nil
	case !errors.Is(err, outputs.ErrNotFound):
		return nil, nil, outputStoreProblem(err)
	case !t.State.Terminal():
		return nil, nil, errNoOutputs("task %s has not ended yet: its outputs are uploaded then", t.Id)
	case t.NoOutputs > 0:
		return nil, nil, errNoOutputs("task %s could not upload its outputs: %s", t.Id, t.Message)
	case t.Outputs > 0:
		return nil, nil, errNoOutputs("the outputs of task %s are no longer in the store", t.Id)
	}
	return nil, nil, errNoOutputs("task %s has uploaded nothing", t.Id)
}

func errNoOutputs(format string, args ...any) *problem {
	return newProblem(http.StatusNotFound, format, args...).withKind("no-outputs")
}

func outputStoreProblem(err error) *problem {
	return newProblem(http.StatusBadGateway, "the store of outputs cannot be read: %v", err).withKind("store")
}

type readOutputInput struct {
	TaskPath
	ReadParams
	Path string `query:"path" maxLength:"4096" doc:"Path of the file, as listed"`
}

func (s fileHandlers) readOutput(ctx context.Context, in *readOutputInput) (*huma.StreamResponse, error) {
	t, all, err := s.outputsOf(ctx, in.TaskPath, in.ReadParams)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(all.Files, func(f api.Output) bool { return f.Path == in.Path })
	if i < 0 {
		return nil, newProblem(http.StatusNotFound, "task %s has no output %s", t.Id, in.Path).withKind("not-found")
	}
	f := &all.Files[i]
	if f.Error != "" {
		return nil, newProblem(http.StatusNotFound, "%s was not uploaded: %s", f.Path, f.Error).withKind("not-uploaded")
	}
	// Report errors before the first byte.
	first, err := outputs.Open(ctx, s.Outputs, t, f.Path, 0, min(f.Size, 1))
	if errors.Is(err, outputs.ErrNotFound) {
		return nil, newProblem(http.StatusNotFound, "%s is no longer in the store", f.Path).withKind("not-found")
	}
	if err != nil {
		return nil, outputStoreProblem(err)
	}
	first.Close()
	return stream(func(ctx context.Context, w *responseWriter) {
		ctx, cancel := s.credentialContext(ctx)
		defer cancel()
		setBinaryHeaders(w)
		w.Header().Set("Content-Type", mediaTypeOf(f.Path))
		w.Header().Set("Content-Security-Policy", "sandbox; default-src 'none'") // untrusted content
		w.Header().Set("X-Content-Type-Options", "nosniff")
		w.Header().Set("Content-Disposition",
			mime.FormatMediaType("attachment", map[string]string{"filename": path.Base(f.Path)}))
		w.Header().Set("ETag", `"`+f.SHA256+`"`)
		src := &objectReader{size: f.Size, open: func(offset int64) (*outputs.Object, error) {
			return outputs.Open(ctx, s.Outputs, t, f.Path, offset, -1)
		}}
		defer src.Close()
		var modified time.Time // unknown
		if f.Modified != nil {
			modified = *f.Modified
		}
		http.ServeContent(downloadWriter{w, deadlineWriter{ctx, w}}, w.request, "", modified, src)
		if src.err != nil {
			panic(http.ErrAbortHandler) // the client must not mistake this for the end of the file
		}
	}), nil
}

// inlineMediaTypes maps file extensions to the media types that browsers can display in a page, and that cannot run
// code.
var inlineMediaTypes = map[string]string{
	".png": "image/png", ".jpg": "image/jpeg", ".jpeg": "image/jpeg", ".gif": "image/gif",
	".webp": "image/webp", ".avif": "image/avif",
	".mp4": "video/mp4", ".webm": "video/webm", ".ogv": "video/ogg", ".mp3": "audio/mpeg", ".wav": "audio/wav",
}

func mediaTypeOf(file string) string {
	if known := inlineMediaTypes[strings.ToLower(path.Ext(file))]; known != "" {
		return known
	}
	return "application/octet-stream"
}

// downloadWriter is a response whose body slow clients may take long to read.
type downloadWriter struct {
	*responseWriter
	body deadlineWriter
}

func (w downloadWriter) Write(b []byte) (int, error) { return w.body.Write(b) }

// objectReader is an io.ReadSeeker for an object in the store.
type objectReader struct {
	size, offset int64
	open         func(offset int64) (*outputs.Object, error)
	body         *outputs.Object // nil until the first read after a seek
	err          error           // not io.EOF
}

func (f *objectReader) Seek(offset int64, whence int) (int64, error) {
	f.Close()
	switch whence {
	case io.SeekCurrent:
		offset += f.offset
	case io.SeekEnd:
		offset += f.size
	}
	f.offset = offset
	return offset, nil
}

func (f *objectReader) Read(p []byte) (n int, err error) {
	if f.offset >= f.size {
		return 0, io.EOF
	}
	if f.body == nil {
		f.body, err = f.open(f.offset)
	}
	if err == nil {
		n, err = f.body.Read(p)
		f.offset += int64(n)
	}
	if errors.Is(err, io.EOF) && f.offset < f.size {
		err = io.ErrUnexpectedEOF
	}
	if err != nil && !errors.Is(err, io.EOF) {
		f.err = err
	}
	return n, err
}

func (f *objectReader) Close() {
	if f.body != nil {
		f.body.Close()
		f.body = nil
	}
}
