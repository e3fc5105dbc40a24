package execstream

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// After an Invitation for files, the scheduler sends one Browse at a time. The executor responds to each with any
// number of Entries or Content, and then with Result.
const (
	Browse  Kind = 'B' // a FileRequest, as JSON
	Entries Kind = 'E' // some api.File of a directory, as a JSON array; their paths are only names
	Content Kind = 'C' // up to MaxRead bytes of a file
	Result  Kind = 'D' // a FileResult, as JSON
)

const (
	// MaxRead limits the bytes that one FileRequest returns.
	MaxRead = 256 << 10
	// maxResponse limits the messages for one FileRequest, in bytes.
	maxResponse = 64 << 20
	// responseTimeout is how long an executor may take to respond to a FileRequest.
	responseTimeout = 10 * time.Second
)

// FileRequest lists a directory or reads a part of a file.
type FileRequest struct {
	Path   []byte `json:"path"` // relative to the sandbox; not a string, since it need not be UTF-8
	List   bool   `json:"list,omitempty"`
	Offset int64  `json:"offset,omitempty"`
	Length int64  `json:"length,omitempty"`
}

// Failure is why an executor did not serve a FileRequest.
type Failure string

// The failures.
const (
	NotFound   Failure = "not-found"
	Outside    Failure = "outside"     // a link leads out of the sandbox
	NotRegular Failure = "not-regular" // a directory, pipe or device cannot be read
	AskAgent   Failure = "ask-agent"   // the path is in another mount, or the task's overlay is gone
	Failed     Failure = "failed"      // see FileResult.Message
)

// FileResult ends the response to a FileRequest.
type FileResult struct {
	Failure Failure `json:"failure,omitempty"`
	Message string  `json:"message,omitempty"`
	// Resolved is the path without links.
	Resolved string `json:"resolved,omitempty"`
	// Size and Inode are those of the file that was read.
	Size  int64  `json:"size,omitempty"`
	Inode uint64 `json:"inode,omitempty"`
}

// FileResponse is the whole response to a FileRequest.
type FileResponse struct {
	FileResult
	Entries []api.File
	Data    []byte
}

// Browse sends a request and returns its response. After an error, the caller must close the connection.
func (c *Conn) Browse(request FileRequest) (*FileResponse, error) {
	timer := time.AfterFunc(responseTimeout, c.cancel)
	resp, err := c.browse(request)
	if !timer.Stop() {
		return nil, fmt.Errorf("no response within %s", responseTimeout)
	}
	return resp, err
}

func (c *Conn) browse(request FileRequest) (*FileResponse, error) {
	err := c.SendJSON(Browse, request)
	resp := new(FileResponse)
	for size := 0; err == nil; {
		kind, payload, receiveErr := c.Receive()
		size += len(payload)
		switch {
		case receiveErr != nil:
			return nil, receiveErr
		case size > maxResponse:
			return nil, errors.New("the directory has too many files")
		case kind == Result:
			return resp, json.Unmarshal(payload, &resp.FileResult)
		case kind == Content:
			resp.Data = append(resp.Data, payload...)
		case kind == Entries:
			var entries []api.File
			err = json.Unmarshal(payload, &entries)
			resp.Entries = append(resp.Entries, entries...)
		}
	}
	return nil, err
}
