// Package tasklog reads the logs and files of tasks from their sandboxes on Mesos agents.
//
// Start with Log, which reads the lines of one task, or JobLog, which merges those of many tasks in the order in
// which they were written. File follows any other file, and Sandbox and Overlay list and download files. Readers can
// continue where they were interrupted, even if files were rotated meanwhile.
//
// Authorization and client connections belong to package httpapi.
package tasklog

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/internal/logpath"
	"github.com/perigee-sched/perigee/internal/network"
	"github.com/perigee-sched/perigee/internal/redirect"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// agentTimeout bounds a request to an agent, except for the body of a download.
const agentTimeout = 10 * time.Second

// NewClient returns a client for the file endpoints of agents. Without a transport, it sends no credentials.
func NewClient(transport http.RoundTripper) *http.Client {
	if transport == nil {
		transport = &http.Transport{
			DialContext:           (&network.Dialer{Timeout: 5 * time.Second}).DialContext,
			ResponseHeaderTimeout: agentTimeout,
			MaxIdleConnsPerHost:   4,
			IdleConnTimeout:       30 * time.Second,
			DisableCompression:    true,
		}
	}
	return &http.Client{
		Transport:     transport,
		CheckRedirect: redirect.Never,
	}
}

// Files provides the files of one task. *Sandbox implements it.
type Files interface {
	// List returns the files of a directory.
	List(ctx context.Context, dir string) ([]api.File, error)
	// Read returns up to length bytes of a file starting at offset, and that offset. With offset -1, it returns no data
	// and the file's size. With length -1, it returns as much as one request allows.
	Read(ctx context.Context, file string, offset, length int64) (data []byte, at int64, err error)
}

// Sandbox reads a task's directory through the file endpoints of its Mesos agent.
type Sandbox struct {
	client *http.Client
	url    string // of the agent
	host   string
	dir    string // virtual path of the directory
	refuge string // see logpath.Refuge; "" unless dir is a folder
	// Volumes are those of the task's spec. Persistent ones are not served.
	Volumes []api.Volume
}

// NewSandbox returns the sandbox of a task that a framework, given by its ID, has started. It uses the path
// that the executor reported only if it contains the task's ID, because a task could make the executor
// report another's path.
func NewSandbox(client *http.Client, framework string, t *record.Task) (*Sandbox, error) {
	if t.AgentUrl == "" {
		return nil, newError(NotPlaced, "task %s has no sandbox: it was not placed on an agent", t.Id)
	}
	box := &Sandbox{client: client, url: strings.TrimRight(t.AgentUrl, "/"), host: t.Host, dir: t.SandboxDir()}
	// The latter is a folder in a reused executor's sandbox.
	if !strings.Contains(box.dir, "/executors/"+t.Id+"/runs/") && path.Base(box.dir) != t.Id {
		box.dir = "/frameworks/" + framework + "/executors/" + t.Id + "/runs/latest"
	}
	if path.Base(box.dir) == t.Id {
		box.refuge = logpath.Refuge(box.dir)
	}
	return box, nil
}

// CleanPath validates a user's path in a sandbox and returns its shortest form. The agent rejects links that lead out
// of the sandbox.
func CleanPath(file string) (string, error) {
	switch {
	case strings.ContainsRune(file, 0):
		return "", newError(InvalidPath, "the path contains a NUL character")
	case strings.HasPrefix(file, "/"):
		return "", newError(InvalidPath,
			"the path %q is absolute: paths are relative to the sandbox, for example logs/stdout", file)
	}
	if slices.Contains(strings.Split(file, "/"), "..") {
		return "", newError(InvalidPath, "the path %q leads out of the sandbox", file)
	}
	if file = path.Clean(file); file == "." {
		file = ""
	}
	if strings.HasPrefix(file, ".docker/") { // it stays there if the pull fails
		return "", newError(InvalidPath, "the path %q may have a registry login, which is not shown", file)
	}
	if sessionOutput().MatchString(file) {
		return "", newError(InvalidPath,
			"the path %q belongs to a session of `perigee exec`, which only its user may see", file)
	}
	return file, nil
}

// sessionOutput matches the files to which an agent copies the output of `perigee exec`: containers/ID/stdout and
// stderr, also through a link to containers. Executors unlink them, but not those of release 19a368b, and not if a
// container logger creates them later. IDs come from rand.Text.
var sessionOutput = lazyregexp.New(`(^|/)[A-Z2-7]{26}/std(out|err)[^/]*$`)

// CheckServed returns an error if a clean path is in a persistent volume. The agent would serve it to every viewer.
func (b *Sandbox) CheckServed(file string) error {
	top, _, _ := strings.Cut(file, "/")
	if strings.Contains(file, api.VolumeDir("")) ||
		slices.ContainsFunc(b.Volumes, func(v api.Volume) bool { return v.Path == top }) {
		return newError(InvalidPath, "the path %q is in a persistent volume: read it with `perigee exec`", file)
	}
	return nil
}

// get sends a file request to the agent. Any status other than 200 becomes an error. The caller must
// close the response body.
func (b *Sandbox) get(ctx context.Context, endpoint, file string, query url.Values) (*http.Response, error) {
	if err := b.CheckServed(file); err != nil {
		return nil, err
	}
	resp, err := b.getIn(ctx, b.dir, endpoint, file, query)
	if top, _, _ := strings.Cut(file, "/"); isMissing(err) && top == segmentDir && b.refuge != "" {
		return b.getIn(ctx, b.refuge, endpoint, file, query)
	}
	return resp, err
}

// getIn is get for a file below any directory of the agent.
func (b *Sandbox) getIn(ctx context.Context, dir, endpoint, file string, query url.Values) (*http.Response, error) {
	if query == nil {
		query = url.Values{}
	}
	query.Set("path", strings.TrimSuffix(dir+"/"+file, "/"))
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, b.url+"/files/"+endpoint+"?"+query.Encode(), nil)
	if err != nil {
		return nil, newError(BadAgent, "agent %s has no usable address: %v", b.host, err)
	}
	req.Host = b.host // the agent's certificate may be for its host name, while the URL has its address
	resp, err := b.client.Do(req)
	if err != nil {
		return nil, b.transportError(err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(resp.Body, 1024))
	if r := libprocess.ParseRejection(resp, string(text), "access_sandboxes"); r != nil {
		return nil, newError(BadAgent, "agent %s does not let this scheduler read sandboxes (%d): %v",
			b.host, resp.StatusCode, r)
	}
	return nil, b.statusError(resp.StatusCode, file, strings.TrimSpace(string(text)))
}

func (b *Sandbox) transportError(err error) error {
	var netErr net.Error
	if errors.Is(err, context.DeadlineExceeded) || errors.As(err, &netErr) && netErr.Timeout() {
		return newError(Timeout, "agent %s (%s) does not respond", b.host, b.url)
	}
	if u, ok := errors.AsType[*url.Error](err); ok {
		err = u.Err
	}
	return newError(Unreachable, "agent %s (%s) cannot be reached: %v", b.host, b.url, err)
}

func (b *Sandbox) statusError(status int, file, text string) error {
	switch {
	case status == http.StatusNotFound && file == "":
		return newError(NotFound, "agent %s no longer has the sandbox", b.host)
	case status == http.StatusNotFound:
		return newError(NotFound, "the sandbox on %s has no %s", b.host, file)
	case status == http.StatusBadRequest && strings.Contains(text, "inaccessible"):
		return newError(OutsideSandbox, "%s leads out of the sandbox", file)
	case status == http.StatusBadRequest:
		return newError(InvalidPath, "%s: %s", file, text)
	}
	return newError(BadAgent, "agent %s responded with %d: %s", b.host, status, text)
}

// Download returns a whole file, which the caller must close, and its size, or -1 if that is unknown.
func (b *Sandbox) Download(ctx context.Context, file string) (body io.ReadCloser, size int64, err error) {
	resp, err := b.get(ctx, "download", file, nil)
	if err != nil {
		return nil, 0, err
	}
	return resp.Body, resp.ContentLength, nil
}

// agentFile is a file as reported by an agent.
type agentFile struct {
	Path  string  `json:"path"`
	Size  int64   `json:"size"`
	Mode  string  `json:"mode"`
	UID   string  `json:"uid"`
	GID   string  `json:"gid"`
	Mtime float64 `json:"mtime"` // Unix seconds
}

// List returns the files of a directory.
func (b *Sandbox) List(ctx context.Context, dir string) ([]api.File, error) {
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	resp, err := b.get(ctx, "browse", dir, nil)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	var found []agentFile
	if err := json.NewDecoder(io.LimitReader(resp.Body, 64<<20)).Decode(&found); err != nil {
		return nil, newError(BadAgent, "agent %s sent an invalid response: %v", b.host, err)
	}
	files := make([]api.File, len(found))
	for i, f := range found {
		files[i] = api.File{
			Path: path.Join(dir, path.Base(f.Path)), Directory: strings.HasPrefix(f.Mode, "d"),
			Size: f.Size, Mode: f.Mode,
			User: f.UID, Group: f.GID, Modified: time.Unix(int64(f.Mtime), 0).UTC(),
		}
	}
	return files, nil
}

// Size returns the size of a file.
func (b *Sandbox) Size(ctx context.Context, file string) (int64, error) {
	_, size, err := b.Read(ctx, file, -1, -1)
	return size, err
}

const (
	// maxRead is the most bytes to request from an agent. Without a limit, it returns 16 pages, which can be 1 MiB on
	// arm64.
	maxRead = 64 << 10
	// maxResponse bounds the response, allowing for an escape sequence for every byte.
	maxResponse = 16 * maxRead
)

// Read returns up to length bytes of a file from offset on, and at most 64 KiB. With offset -1
// it returns no data, and the file's size as at.
func (b *Sandbox) Read(ctx context.Context, file string, offset, length int64) (data []byte, at int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, agentTimeout)
	defer cancel()
	if length < 0 || length > maxRead {
		length = maxRead
	}
	query := url.Values{"offset": {strconv.FormatInt(offset, 10)}, "length": {strconv.FormatInt(length, 10)}}
	resp, err := b.get(ctx, "read", file, query)
	if err != nil {
		return nil, 0, err
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(io.LimitReader(resp.Body, maxResponse))
	if err != nil {
		return nil, 0, b.transportError(err)
	}
	if data, at, err = parseReadResponse(response); err != nil {
		return nil, 0, newError(BadAgent, "agent %s sent an invalid response: %v", b.host, err)
	}
	return data, at, nil
}
