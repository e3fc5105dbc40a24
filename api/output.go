package api

import (
	"path"
	"strings"
	"time"
)

// UploadPath is where executors ask schedulers for permission to upload.
const UploadPath = "/v1/executor/uploads"

// Limits of what a task may upload.
const (
	// MaxOutputs is the maximum number of files.
	MaxOutputs = 10_000
	// MaxOutputSize is the maximum size of one file: S3 takes no more in one request.
	MaxOutputSize = 5 * GiB
	// MaxUploadBatch is the number of objects that one request to a scheduler may name.
	MaxUploadBatch = 100
)

// Outputs are the files that a task has uploaded.
type Outputs struct {
	Task       string    `json:"task"`        // ID of the task
	UploadedAt time.Time `json:"uploaded_at"` // when the upload ended
	Files      []Output  `json:"files"`       // files that match the job's `outputs`, by path
	Logs       []Output  `json:"logs"`        // files of the task's log, if the cluster keeps logs
	// What was not uploaded, and why, in one line for people.
	Problem string `json:"problem,omitempty"`
}

// Output is a file that a task has uploaded, or could not.
type Output struct {
	Path     string     `json:"path"`               // path in the task's sandbox
	Size     int64      `json:"size"`               // size in bytes
	SHA256   string     `json:"sha256,omitempty"`   // checksum of the file, in hexadecimal
	Modified *time.Time `json:"modified,omitempty"` // when the file was last written
	Error    string     `json:"error,omitempty"`    // why the file was not uploaded
}

// Upload tells an executor what to upload when its task has ended, besides the outputs of the spec.
type Upload struct {
	Key    string   `json:"key"`            // proves to schedulers that a request is for this task
	Logs   bool     `json:"logs,omitempty"` // upload the task's log as well
	Within Duration `json:"within"`         // how long all of it may take
	Size   Bytes    `json:"size"`           // how many bytes all files together may have
}

// UploadRequest is how an executor asks a scheduler for permission to upload objects.
type UploadRequest struct {
	Task    string   `json:"task"`
	Key     string   `json:"key"`
	Objects []string `json:"objects"` // names within the task's part of the store
}

// UploadGrants has a grant for each object of an UploadRequest, in its order.
type UploadGrants struct {
	Grants []UploadGrant `json:"grants"`
}

// UploadGrant allows one PUT request within the next minutes.
type UploadGrant struct {
	URL     string            `json:"url"`
	Headers map[string]string `json:"headers,omitempty"`
}

// The names of a task's objects in the store.
const (
	OutputIndex   = "index.json" // an Outputs
	OutputFiles   = "files/"     // before the path of an output
	OutputLogs    = "logs/"      // before the name of a file of the log
	maxObjectName = 900          // S3 takes 1,024 bytes, and the names of job and task are before it
)

// CheckObject reports whether an executor may name an object so. S3 refuses longer names, and some servers and
// proxies resolve "..".
func CheckObject(name string) bool {
	if name == OutputIndex {
		return true
	}
	file, isFile := strings.CutPrefix(name, OutputFiles)
	if !isFile {
		file, isFile = strings.CutPrefix(name, OutputLogs)
	}
	return isFile && len(name) <= maxObjectName && file != "" && path.Clean("/"+file) == "/"+file && !strings.ContainsRune(file, 0)
}
