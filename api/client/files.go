package client

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"github.com/perigee-sched/perigee/api"
)

// Files lists a directory in a task's sandbox. path is relative to the sandbox; "" is the sandbox itself.
func (c *Client) Files(ctx context.Context, task, path string) ([]api.File, error) {
	q := url.Values{}
	setParam(q, "path", path)
	list, err := get[api.Page[api.File]](ctx, c, "/v1/tasks/"+url.PathEscape(task)+"/files", q)
	if err != nil {
		return nil, err
	}
	return list.Items, nil
}

// AvailableFiles is like Files. But where Files fails, because only the task's executor sees its artifacts and cannot
// be reached, AvailableFiles returns the other files, and says so in Incomplete.
func (c *Client) AvailableFiles(ctx context.Context, task, path string) (*api.FileList, error) {
	route, q := "/v1/tasks/"+url.PathEscape(task)+"/files", url.Values{}
	setParam(q, "path", path)
	list, err := get[api.FileList](ctx, c, route, q)
	var p *api.Problem
	if !errors.As(err, &p) || p.Status != http.StatusBadGateway {
		return list, err
	}
	q.Set("source", "agent")
	list, agentErr := get[api.FileList](ctx, c, route, q)
	if agentErr != nil {
		return nil, err
	}
	if list.Incomplete != "" {
		list.Incomplete = p.Detail
	}
	return list, nil
}

// Content is a chunk of a file in a sandbox.
type Content struct {
	Data   []byte
	Offset int64 // position of Data in the file
	Size   int64 // size of the file when it was read
}

// ReadFile returns at most length bytes starting at offset, or everything up to the end of the file if
// length is negative. A negative offset counts from the end.
func (c *Client) ReadFile(ctx context.Context, task, path string, offset, length int64) (*Content, error) {
	q := contentQuery(path, offset)
	if length >= 0 {
		q.Set("length", strconv.FormatInt(length, 10))
	}
	resp, err := c.send(ctx, request{method: http.MethodGet, path: contentPath(task), query: q})
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return nil, err
	}
	chunk := &Content{Data: data}
	chunk.Offset, _ = strconv.ParseInt(resp.Header.Get(api.HeaderOffset), 10, 64)
	chunk.Size, _ = strconv.ParseInt(resp.Header.Get(api.HeaderSize), 10, 64)
	return chunk, nil
}

// FollowFile reads a file from offset and continues as it grows, across rotations. A negative offset
// counts from the end. FollowFile waits for a task that has yet to be placed and for a file that does not
// exist yet. The reader returns io.EOF when the task has ended and the whole file has been read, and
// io.ErrUnexpectedEOF when the connection or the scheduler is lost. The caller must close it.
func (c *Client) FollowFile(ctx context.Context, task, path string, offset int64) (io.ReadCloser, error) {
	return c.FollowFileAfter(ctx, task, path, offset, nil)
}

// resumeContextBytes is how many trailing bytes are enough to find the position in a file again.
const resumeContextBytes = 256

// FollowFileAfter continues an interrupted FollowFile. offset is the position if the file was not rotated
// since. If it was, last finds the position: the last bytes that were read, of which some hundreds are
// enough.
func (c *Client) FollowFileAfter(
	ctx context.Context, task, path string, offset int64, last []byte,
) (io.ReadCloser, error) {
	q := contentQuery(path, offset)
	q.Set("follow", "true")
	if len(last) > 0 {
		q.Set("after", base64.RawURLEncoding.EncodeToString(last[max(0, len(last)-resumeContextBytes):]))
	}
	return c.followQuiet(ctx, contentPath(task), q, c.checkResponds)
}

// DownloadFile reads a whole file. The caller must close it.
func (c *Client) DownloadFile(ctx context.Context, task, path string) (io.ReadCloser, error) {
	return c.getBody(ctx, "/v1/tasks/"+url.PathEscape(task)+"/files/download", url.Values{"path": {path}})
}

func (c *Client) getBody(ctx context.Context, path string, query url.Values) (io.ReadCloser, error) {
	resp, err := c.send(ctx, request{method: http.MethodGet, path: path, query: query})
	if err != nil {
		return nil, err
	}
	return resp.Body, nil
}

func contentPath(task string) string { return "/v1/tasks/" + url.PathEscape(task) + "/files/content" }

func contentQuery(path string, offset int64) url.Values {
	q := url.Values{"path": {path}}
	if offset != 0 {
		q.Set("offset", strconv.FormatInt(offset, 10))
	}
	return q
}
