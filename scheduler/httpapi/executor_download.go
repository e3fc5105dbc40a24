package httpapi

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/perigee-sched/perigee/scheduler/engine"
)

// executorHandler serves the perigee-executor binary.
type executorHandler struct {
	*relay
	binary
}

// binary caches the checksum of a served file.
type binary struct {
	mu       sync.Mutex
	modified time.Time
	size     int64
	sha256   string
}

// serve serves perigee-executor to Mesos's fetcher, which verifies nothing. The command of the task
// compares the file with the checksum in the ETag.
func (s *executorHandler) serve(w http.ResponseWriter, r *http.Request) {
	if s.Access != nil && !s.Scheduler.View().Loaded {
		newProblem(http.StatusServiceUnavailable, "this scheduler has not read its journal yet").
			withKind("unavailable").
			retryAfter(1).write(w)
		return
	}
	if s.Access != nil && !s.mayDownload(r) {
		notFound(w, r) // as if it did not exist
		return
	}
	if s.Executor == "" {
		newProblem(http.StatusNotFound, "this scheduler serves no executor").write(w)
		return
	}
	f, err := os.Open(s.Executor)
	if err != nil {
		s.Log.Error("the executor cannot be served", "error", err)
		newProblem(http.StatusInternalServerError, "the executor cannot be read on the scheduler: %v", err).write(w)
		return
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = fmt.Errorf("%s is not a file", s.Executor)
	}
	var sum string
	if err == nil {
		sum, err = s.binary.sum(f, info)
	}
	if err != nil {
		newProblem(http.StatusInternalServerError, "the executor cannot be read on the scheduler: %v", err).write(w)
		return
	}
	if wanted := r.URL.Query().Get("sha256"); wanted != "" && !strings.EqualFold(wanted, sum) {
		s.serveOtherExecutor(w, r, sum)
		return
	}
	w.Header().Set("ETag", `"`+sum+`"`)
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "perigee-executor", info.ModTime(), f)
}

// serveOtherExecutor forwards a request for a different executor than this scheduler's to the leader. During a rolling
// upgrade, agents may reach any scheduler under a common name, but need the executor of the leader, which launches
// tasks with it. Mesos would cache a mismatched binary, and no task could start on that agent any more.
func (s *executorHandler) serveOtherExecutor(rw http.ResponseWriter, r *http.Request, ownSum string) {
	w := writerOf(r.Context())
	if !s.Scheduler.View().Leads {
		target, reason := s.leaderURL(r)
		if reason == "" {
			err := s.forward(w, r, target, false)
			if err == nil {
				return
			}
			_ = s.logForwardError(r, target, err)
		}
	}
	newProblem(http.StatusNotFound, "the executor of this scheduler has another SHA-256, %s", ownSum).write(rw)
}

// sum returns the file's SHA-256 in hexadecimal. It recomputes the sum only if the file has changed.
func (b *binary) sum(f *os.File, info os.FileInfo) (string, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.sha256 != "" && b.modified.Equal(info.ModTime()) && b.size == info.Size() {
		return b.sha256, nil
	}
	h := sha256.New()
	if _, err := io.Copy(h, f); err != nil {
		return "", err
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return "", err
	}
	b.modified, b.size, b.sha256 = info.ModTime(), info.Size(), hex.EncodeToString(h.Sum(nil))
	return b.sha256, nil
}

// ExecutorKey returns the key in the URL from which agents download the executor with a given checksum.
// It is the same on all schedulers, so that Mesos can cache by URL, and a URL remains valid after a
// change of leader. It is "" while the cluster has no secret to derive it from.
func ExecutorKey(v *engine.View, sha256sum string) string {
	key := deriveKey(v, "executor")
	if key == nil {
		return ""
	}
	h := hmac.New(sha256.New, key)
	h.Write([]byte(strings.ToLower(sha256sum)))
	return hex.EncodeToString(h.Sum(nil))
}

// mayDownload reports whether the URL of an executor download came from a scheduler of this cluster. It
// may be for a different executor than this scheduler's: during an upgrade, the checksum selects the
// download. If the cluster has no secret yet, no scheduler that uses keys has led it, so every URL is
// accepted.
func (s *executorHandler) mayDownload(r *http.Request) bool {
	q := r.URL.Query()
	key := ExecutorKey(s.Scheduler.View(), q.Get("sha256"))
	return key == "" || hmac.Equal([]byte(key), []byte(q.Get("key")))
}
