package api

import (
	"path"
	"strings"
	"time"
)

// UploadPath is the path at which executors request upload grants from schedulers.
const UploadPath = "/v1/executor/uploads"

// Upload limits per task.
const (
	// MaxOutputs is the maximum number of files.
	MaxOutputs = 10_000
	// MaxOutputSize is the maximum size of one file, which is S3's limit for one request.
	MaxOutputSize = 5 * GiB
	// MaxUploadBatch is the number of objects that one request to a scheduler may name.
	MaxUploadBatch = 100
)

// ReasonOutputsLost is the reason of a run's task that has failed because its outputs were not uploaded, although its
// command succeeded.
const ReasonOutputsLost = "OUTPUTS_LOST"

// Outputs are the files that a task has uploaded.
type Outputs struct {
	Task       string    `json:"task"`        // ID of the task
	UploadedAt time.Time `json:"uploaded_at"` // when the upload ended
	Files      []Output  `json:"files"`       // files that match the job's `outputs`, by path
	Logs       []Output  `json:"logs"`        // files of the task's log, if the cluster keeps logs
	// What was not uploaded, and why, in one line for people.
	Problem string `json:"problem,omitempty"`
}

// Output is a file that a task has uploaded, or failed to upload.
type Output struct {
	Path     string     `json:"path"`               // path in the task's sandbox
	Size     int64      `json:"size"`               // size in bytes
	SHA256   string     `json:"sha256,omitempty"`   // checksum of the file, in hexadecimal
	Modified *time.Time `json:"modified,omitempty"` // when the file was last written
	Error    string     `json:"error,omitempty"`    // why the file was not uploaded
}

// Upload configures the executor's upload at the end of a task, in addition to the outputs of the spec.
type Upload struct {
	Key    string   `json:"key"`            // proves to schedulers that a request is for this task
	Logs   bool     `json:"logs,omitempty"` // upload the task's log as well
	Within Duration `json:"within"`         // timeout of the whole upload
	Size   Bytes    `json:"size"`           // maximum total size of the files
}

// UploadRequest is an executor's request to a scheduler for permission to upload objects.
type UploadRequest struct {
	Task    string   `json:"task"`
	Key     string   `json:"key"`
	Objects []string `json:"objects"` // names relative to the task's prefix in the store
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
	OutputFiles   = "files/"     // prefix of output files
	OutputLogs    = "logs/"      // prefix of log files
	maxObjectName = 900          // S3 allows 1,024 bytes, including the job and task prefix
)

// CheckObject reports whether an executor may use name for an object. S3 rejects overlong names, and some servers and
// proxies resolve "..".
func CheckObject(name string) bool {
	if name == OutputIndex {
		return true
	}
	file, isFile := strings.CutPrefix(name, OutputFiles)
	if !isFile {
		file, isFile = strings.CutPrefix(name, OutputLogs)
	}
	return isFile && len(name) <= maxObjectName && file != "" && path.Clean("/"+file) == "/"+file &&
		!strings.ContainsRune(file, 0)
}
