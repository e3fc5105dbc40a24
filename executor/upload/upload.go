// Package upload uploads the files of a task that has ended.
//
// It holds no S3 credentials: a scheduler grants each file a short-lived presigned URL. The last object is an index,
// through which schedulers find the others.
package upload

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/executor/process"
	"github.com/perigee-sched/perigee/internal/redirect"
	"github.com/perigee-sched/perigee/internal/retry"
)

// Upload describes what to upload.
type Upload struct {
	api.Upload
	Task       string
	Patterns   []string // the job's outputs
	Sandbox    *os.Root
	Owner      process.User // must have read permission
	LogDir     string       // relative to Sandbox
	FindLeader leader.Resolver
	Trust      *leader.Trust

	SandboxPath string                 // for the task
	IsArtifact  func(name string) bool // excludes files from the outputs; may be nil
	// FailsFast gives up on a store that refuses or stalls after fastRetryWindow.
	FailsFast bool
	// MayResume makes Run prepare for Resume when it gives up that way.
	MayResume bool
	// AwaitsScheduler retries requests for grants until the upload's timeout. While no scheduler is up, no other task
	// could use the resources that this one keeps.
	AwaitsScheduler bool

	found      inventory
	deadline   time.Time                  // of the files, for Run and Resume together
	heldGrants map[string]api.UploadGrant // by object; see holdGrants
}

// inventory is the files that an upload has found.
type inventory struct {
	outputs, logs []*file
	truncated     bool // there are more outputs
	// Those that can be uploaded, in the order for that.
	outputQueue, logQueue []*file
}

func (in *inventory) queued() []*file { return slices.Concat(in.logQueue, in.outputQueue) }

func unsent(files []*file) []*file { return slices.DeleteFunc(slices.Clone(files), (*file).isStored) }

// CountLost returns how many outputs an index of this upload lacks. Those beyond api.MaxOutputs count as one.
func (u *Upload) CountLost(index *api.Outputs) (lost int) {
	for i, f := range u.found.outputs { // in the order of the index
		if index.Files[i].Error != "" && !f.skipped {
			lost++
		}
	}
	if u.found.truncated {
		lost++
	}
	return lost
}

const (
	// IndexTimeout is the time reserved for the index after outputs.timeout.
	IndexTimeout = 10 * time.Second
	// indexGrace is how long the index may still take after the upload is canceled.
	indexGrace = time.Second
)

// Run uploads the logs, the outputs and then the index, which it returns. It returns soon after ctx is done.
func (u *Upload) Run(ctx context.Context) *api.Outputs {
	c := u.newClients()
	defer c.close()
	return u.run(ctx, c)
}

func (u *Upload) newClients() clients {
	return clients{schedulers: leader.NewClient(u.Trust), store: &http.Client{
		CheckRedirect: redirect.Never,
		Transport: &http.Transport{
			Proxy: http.ProxyFromEnvironment, DialContext: (&net.Dialer{Timeout: 10 * time.Second}).DialContext,
			MaxIdleConnsPerHost: 2 * concurrency, ExpectContinueTimeout: time.Second, WriteBufferSize: 32 << 10,
		},
	}}
}

func (c clients) close() {
	c.store.CloseIdleConnections()
	c.schedulers.CloseIdleConnections()
}

func (u *Upload) run(ctx context.Context, c clients) *api.Outputs {
	u.deadline = time.Now().Add(u.Within.Std())
	u.found = u.findAll()
	index, isStoreDown := u.sendAll(ctx, c)
	if isStoreDown && u.FailsFast && u.MayResume {
		if err := u.holdGrants(ctx, c); err != nil {
			log.Printf("the upload cannot be resumed: %v", err)
		}
	}
	return index
}

func (u *Upload) findAll() (in inventory) {
	in.outputs, in.truncated = u.findOutputs()
	if u.Logs {
		in.logs = u.findLogs()
	}
	slices.SortFunc(in.outputs, func(a, b *file) int { return strings.Compare(a.Path, b.Path) })
	in.logQueue = in.logs
	in.outputQueue = slices.DeleteFunc(slices.Clone(in.outputs), func(f *file) bool { return f.Error != "" })
	// Small files go first, so that a timeout loses as few files as possible.
	slices.SortStableFunc(in.outputQueue, func(a, b *file) int { return cmp.Compare(a.Size, b.Size) })
	return in
}

// sendAll uploads the unsent files and the index.
func (u *Upload) sendAll(ctx context.Context, c clients) (index *api.Outputs, isStoreDown bool) {
	found, deadline := &u.found, u.deadline
	filesCtx, cancel := context.WithDeadlineCause(ctx, deadline,
		fmt.Errorf("the upload took longer than %s (outputs.timeout)", u.Within))
	defer cancel()
	// Logs have their own sender, so that their failures neither abort nor delay the outputs.
	isDownForLogs := make(chan bool, 1)
	go func() { isDownForLogs <- u.send(filesCtx, c, unsent(found.logQueue)...) }()
	isStoreDown = u.send(filesCtx, c, unsent(found.outputQueue)...)
	isStoreDown = <-isDownForLogs || isStoreDown
	index = u.newIndex(found.outputs, found.logs, found.truncated)
	if len(found.outputs)+len(found.logs) == 0 {
		return index, false
	}
	if !slices.ContainsFunc(found.queued(), (*file).isStored) {
		if u.FailsFast && isStoreDown {
			return index, true
		}
		deadline = time.Now() // an index of failures alone is not worth a long wait
	}
	isDownForIndex, err := u.sendIndex(ctx, c, index, deadline.Add(IndexTimeout))
	if err != nil {
		problem := "the list of outputs was not uploaded: " + err.Error()
		index.Problem = strings.TrimPrefix(index.Problem+"; "+problem, "; ")
		for i := range index.Files { // schedulers cannot find them, so they must not count as uploaded
			index.Files[i].Error = cmp.Or(index.Files[i].Error, problem)
		}
	}
	return index, isStoreDown || isDownForIndex
}

// newIndex lists every file with its result, and summarizes the failures.
func (u *Upload) newIndex(files, logs []*file, truncated bool) *api.Outputs {
	index := &api.Outputs{Task: u.Task, Files: []api.Output{}, Logs: []api.Output{}}
	var problems []string
	if truncated {
		problems = append(problems,
			fmt.Sprintf("more than %d files match outputs: the others were not uploaded", api.MaxOutputs))
	}
	var failed []*file
	for _, f := range files {
		index.Files = append(index.Files, f.Output)
		if f.hasFailed() {
			failed = append(failed, f)
		}
	}
	if len(failed) > 0 {
		problems = append(problems, fmt.Sprintf("%d of %d outputs were not uploaded: %s: %s",
			len(failed), len(files), failed[0].Path, failed[0].Error))
	}
	for _, f := range logs {
		index.Logs = append(index.Logs, f.Output)
	}
	if i := slices.IndexFunc(logs, (*file).hasFailed); i >= 0 {
		problems = append(problems, fmt.Sprintf("the log was not uploaded: %s: %s", logs[i].Path, logs[i].Error))
	}
	index.UploadedAt, index.Problem = time.Now().UTC().Truncate(time.Millisecond), strings.Join(problems, "; ")
	return index
}

// sendIndex runs even after an abort or a cancellation, because stored files cannot be found without the index.
func (u *Upload) sendIndex(
	ctx context.Context, c clients, index *api.Outputs, deadline time.Time,
) (isStoreDown bool, err error) {
	indexCtx, cancel := context.WithDeadlineCause(context.WithoutCancel(ctx), deadline, errors.New("timed out"))
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		_ = retry.Sleep(indexCtx, indexGrace) // returns early once the index is uploaded
		cancel()
	})()
	data, err := json.Marshal(index)
	if err != nil {
		return false, err
	}
	f := &file{object: api.OutputIndex, open: func() (source, error) { return content{bytes.NewReader(data)}, nil }}
	f.Size = int64(len(data))
	isStoreDown = u.send(indexCtx, c, f)
	if f.Error != "" {
		return isStoreDown, errors.New(f.Error)
	}
	return false, nil
}

// file is an output, a log file or the index.
type file struct {
	api.Output
	object  string
	open    func() (source, error)
	skipped bool // not a regular file, so its Error does not count as a failure
	stored  bool
}

func (f *file) isStored() bool { return f.stored }

func (f *file) hasFailed() bool { return f.Error != "" && !f.skipped }

// source is the content of a file.
type source interface {
	io.ReaderAt
	io.Closer
}

type content struct{ *bytes.Reader }

func (content) Close() error { return nil }
