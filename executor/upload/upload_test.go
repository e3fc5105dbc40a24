package upload

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/process"
)

// fault runs before the store accepts an attempt (from 1) to upload an object. An errorResponse is sent as such; any
// other error is a network error.
type fault func(object string, attempt int, req *http.Request) error

type errorResponse struct {
	status        int
	code, message string
}

func (e errorResponse) Error() string {
	return fmt.Sprintf("<Error><Code>%s</Code><Message>%s</Message></Error>", e.code, e.message)
}

var (
	errReset  = errors.New("connection reset")
	errDenied = errorResponse{403, "AccessDenied", "Access Denied"}
	errBusy   = errorResponse{503, "SlowDown", ""}
)

// fakeStore is a scheduler and a store without sockets, so that it works with a fake clock.
type fakeStore struct {
	fault               fault
	result              *api.Outputs
	lost                int // before a Resume
	elapsed, resumedFor time.Duration

	mu               sync.Mutex
	grants, attempts map[string]int
	objects          map[string][]byte
}

func (s *fakeStore) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := req.Context().Err(); err != nil {
		return nil, err
	}
	w, handle := httptest.NewRecorder(), s.put
	if req.URL.Path == api.UploadPath {
		handle = s.grant
	}
	err := handle(w, req)
	if resp, ok := errors.AsType[errorResponse](err); ok {
		http.Error(w, resp.Error(), resp.status)
	} else if err != nil {
		return nil, err
	}
	return w.Result(), nil
}

func (s *fakeStore) increment(counts map[string]int, object string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts[object]++
	return counts[object]
}

func (s *fakeStore) grant(w io.Writer, req *http.Request) error {
	var in api.UploadRequest
	if err := json.NewDecoder(req.Body).Decode(&in); err != nil {
		return err
	}
	var out api.UploadGrants
	for _, object := range in.Objects {
		url := fmt.Sprintf("http://store.invalid/%s?grant=%d", object, s.increment(s.grants, object))
		out.Grants = append(out.Grants, api.UploadGrant{URL: url})
	}
	return json.NewEncoder(w).Encode(out)
}

func (s *fakeStore) put(_ io.Writer, req *http.Request) (err error) {
	object := req.URL.Path[1:]
	if err := s.fault(object, s.increment(s.attempts, object), req); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.objects[object], err = io.ReadAll(req.Body)
	return err
}

// indexed returns the paths that the stored index lists as uploaded.
func (s *fakeStore) indexed(t *testing.T) (paths []string) {
	t.Helper()
	var index api.Outputs
	require.NoError(t, json.Unmarshal(s.objects[api.OutputIndex], &index), "the index must be stored")
	for _, f := range append(index.Logs, index.Files...) {
		if f.Error == "" {
			paths = append(paths, f.Path)
		}
	}
	return paths
}

// runUpload uploads files named 000, 001 and so on, with a fake clock. It cancels the upload after an hour.
func runUpload(t *testing.T, files int, f fault, options ...func(*Upload)) *fakeStore {
	t.Helper()
	sizes := map[string]api.Bytes{}
	for i := range files {
		sizes[fmt.Sprintf("%03d", i)] = 1000
	}
	u := uploadOf(t, sizes)
	u.Within = api.Duration(10 * time.Minute)
	u.Owner = process.User{UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())}
	u.FindLeader = func(context.Context, bool) (string, error) { return "http://scheduler.invalid", nil }
	for _, option := range options {
		option(u)
	}
	s := &fakeStore{fault: f, grants: map[string]int{}, attempts: map[string]int{}, objects: map[string][]byte{}}
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Hour, errors.New("killed"))
		defer cancel()
		start, client := time.Now(), &http.Client{Transport: s}
		s.result = u.run(ctx, clients{client, client})
		s.elapsed = time.Since(start)
		s.lost = u.CountLost(s.result)
		if u.CanResume() {
			s.result = u.resume(ctx, clients{store: client}) // schedulers would refuse
			s.resumedFor = time.Since(start) - s.elapsed
		}
	})
	return s
}

func failPrefix(prefix string, err error) fault {
	return func(object string, _ int, _ *http.Request) error {
		if strings.HasPrefix(object, prefix) {
			return err
		}
		return nil
	}
}

// trickle reads the body slowly for d, and then breaks the connection.
func trickle(req *http.Request, d time.Duration) error {
	for start := time.Now(); time.Since(start) < d; {
		select {
		case <-time.After(7 * time.Second):
			_, _ = req.Body.Read(make([]byte, 1))
		case <-req.Context().Done():
			return req.Context().Err()
		}
	}
	return errReset
}

func TestRun_RetriesWithANewGrant(t *testing.T) {
	for err, attempts := range map[error]int{
		errReset: 4, errBusy: 4, errDenied: 2,
		errorResponse{400, "RequestTimeout", ""}:                  4,
		errorResponse{400, "ExpiredToken", ""}:                    4,
		errorResponse{403, "AccessDenied", "Request has expired"}: 4,
		errorResponse{429, "", ""}:                                4,
		errorResponse{403, "InvalidAccessKeyId", ""}:              2,
		errorResponse{400, "EntityTooLarge", ""}:                  1,
		errorResponse{404, "NoSuchBucket", ""}:                    1,
		errorResponse{507, "", ""}:                                4,
	} {
		s := runUpload(t, 1, func(object string, _ int, req *http.Request) error {
			if object == api.OutputIndex || req.URL.RawQuery == "grant=4" {
				return nil
			}
			return err
		})
		require.Equal(t, attempts, s.attempts["files/000"], err)
		require.Equal(t, attempts == 4, len(s.indexed(t)) == 1, err)
		require.Equal(t, attempts == 4, s.result.Problem == "", err)
	}
}

func TestRun_RetriesLongAndStalledUploads(t *testing.T) {
	s := runUpload(t, 1, func(object string, attempt int, req *http.Request) error {
		switch {
		case object == api.OutputIndex || attempt == 4:
			return nil
		case attempt == 3:
			<-req.Context().Done()
			return req.Context().Err()
		}
		return trickle(req, 2*time.Minute)
	})
	require.Equal(t, []string{"000"}, s.indexed(t))
	require.Len(t, s.objects["files/000"], 1000)
}

func TestRun_FailedFilesDoNotStopOthers(t *testing.T) {
	require.Len(t, runUpload(t, 110, failPrefix("files/099", errReset)).indexed(t), 109)
	require.Len(t, runUpload(t, 20, failPrefix("files/00", errorResponse{400, "KeyTooLongError", ""})).indexed(t), 10)

	s := runUpload(t, 1, failPrefix("logs/stderr.0", errBusy), func(u *Upload) {
		u.Logs, u.LogDir = true, "log"
		require.NoError(t, u.Sandbox.Mkdir("log", 0o700))
		require.NoError(t, u.Sandbox.WriteFile("log/stderr.0", nil, 0o600))
		require.NoError(t, u.Sandbox.WriteFile("log/stdout.0", nil, 0o600))
	})
	require.Equal(t, []string{"log/stdout.0", "000"}, s.indexed(t))
	require.Contains(t, s.result.Problem, "the log was not uploaded: log/stderr.0: the store returned 503")
}

func TestRun_WritesTheIndexAfterAnAbort(t *testing.T) {
	for _, err := range []error{errDenied, errBusy} {
		s := runUpload(t, 150, failPrefix("files/1", err))
		require.Len(t, s.indexed(t), 100)
		require.Zero(t, s.attempts["files/110"])
		require.Contains(t, s.result.Problem, "50 of 150 outputs were not uploaded: 100: the store returned")
	}
}

func TestRun_WritesTheIndexAfterATimeoutOrKill(t *testing.T) {
	for timeout, problem := range map[time.Duration]string{time.Minute: "(outputs.timeout)", 2 * time.Hour: "killed"} {
		s := runUpload(t, 2, func(object string, _ int, req *http.Request) error {
			if object == "files/001" {
				return trickle(req, 3*time.Hour)
			}
			return nil
		}, func(u *Upload) { u.Within = api.Duration(timeout) })
		require.Equal(t, []string{"000"}, s.indexed(t))
		require.Contains(t, s.result.Problem, problem)
		require.Equal(t, min(timeout, time.Hour), s.elapsed)
	}
}

func TestRun_OutagesEndEarly(t *testing.T) {
	s := runUpload(t, 110, failPrefix("", errReset))
	require.Contains(t, s.result.Problem, "110 of 110 outputs were not uploaded: 000: connection reset")
	require.InDelta(t, 75, s.elapsed.Seconds(), 5)

	s = runUpload(t, 110, nil, func(u *Upload) {
		u.FindLeader = func(context.Context, bool) (string, error) { return "", errors.New("no leader") }
	})
	require.Contains(t, s.result.Problem, "110 of 110 outputs were not uploaded: 000: no leader")
	require.InDelta(t, 75, s.elapsed.Seconds(), 5)
}

func TestRun_FilesWithoutAnIndexCountAsFailed(t *testing.T) {
	s := runUpload(t, 1, failPrefix(api.OutputIndex, errBusy))
	require.Greater(t, s.elapsed, time.Minute)
	require.Contains(t, s.result.Problem, "the list of outputs was not uploaded: the store returned 503")
	require.Equal(t, s.result.Problem, s.result.Files[0].Error)
}

func TestRun_FailsFast(t *testing.T) {
	failFast := func(u *Upload) { u.FailsFast = true }
	for _, outage := range []fault{failPrefix("", errBusy), hang} {
		s := runUpload(t, 110, outage, failFast)
		require.Contains(t, s.result.Problem, "110 of 110 outputs were not uploaded")
		require.InDelta(t, 5, s.elapsed.Seconds(), 1)
	}
}

func resumable(u *Upload) { u.FailsFast, u.MayResume = true, true }

func TestResume_OutlastsAnOutage(t *testing.T) {
	for name, outage := range map[string]struct {
		fault fault
		lasts time.Duration
	}{
		"refuses":            {failPrefix("", errBusy), time.Minute},
		"refuses some files": {failPrefix("files/05", errBusy), time.Minute},
		"refuses the index":  {failPrefix(api.OutputIndex, errBusy), time.Minute},
		"hangs":              {hang, time.Minute - idleTimeout}, // a request that is lost later uses up the minute
	} {
		t.Run(name, func(t *testing.T) {
			start := sync.OnceValue(time.Now)
			s := runUpload(t, 110, func(object string, attempt int, req *http.Request) error {
				if time.Since(start()) >= outage.lasts {
					return nil
				}
				return outage.fault(object, attempt, req)
			}, resumable)
			require.InDelta(t, 5, s.elapsed.Seconds(), 1)
			require.Empty(t, s.result.Problem)
			require.Len(t, s.indexed(t), 110)
			require.Len(t, s.objects, 111)
			require.Equal(t, 1, s.attempts["files/040"], "stored files are not sent again")
		})
	}
}

func TestResume_GivesUp(t *testing.T) {
	s := runUpload(t, 110, failPrefix("", errBusy), resumable)
	require.Contains(t, s.result.Problem, "110 of 110 outputs were not uploaded")
	require.InDelta(t, 80, s.resumedFor.Seconds(), 20)
	require.Zero(t, runUpload(t, 110, failPrefix("", errDenied), resumable).resumedFor)
}

func hang(_ string, _ int, req *http.Request) error {
	<-req.Context().Done()
	return req.Context().Err()
}

func withLogs(t *testing.T, n int) func(*Upload) {
	return func(u *Upload) {
		u.Logs, u.LogDir = true, "log"
		require.NoError(t, u.Sandbox.Mkdir("log", 0o700))
		for i := range n {
			require.NoError(t, u.Sandbox.WriteFile(fmt.Sprint("log/stdout.", i), nil, 0o600))
		}
	}
}

func TestRun_LostLogsCostNoOutput(t *testing.T) {
	for _, err := range []error{errDenied, errBusy} {
		s := runUpload(t, 2, failPrefix(api.OutputLogs, err), withLogs(t, 20))
		require.Equal(t, []string{"000", "001"}, s.indexed(t))
		require.Zero(t, s.lost)
	}
}

func TestRun_CountsLostOutputs(t *testing.T) {
	s := runUpload(t, 1, failPrefix("", errBusy), withLogs(t, 4))
	require.Equal(t, 1, s.lost)
	require.InDelta(t, 75, s.elapsed.Seconds(), 5, "logs and outputs share the minute")

	works := failPrefix("none", nil)
	require.Equal(t, 2, runUpload(t, 2, failPrefix(api.OutputIndex, errDenied)).lost)
	require.Equal(t, 1, runUpload(t, 2, works, func(u *Upload) { u.Size = 1000 }).lost)
	require.Equal(t, 1, runUpload(t, api.MaxOutputs+1, works).lost)
	require.Zero(t, runUpload(t, 0, works).lost)
	for _, target := range []string{"/bin/sh", t.TempDir(), "dir"} {
		for pattern, lost := range map[string]int{"link": 1, "l*": 0} {
			s := runUpload(t, 0, works, func(u *Upload) {
				u.Patterns = []string{pattern}
				require.NoError(t, u.Sandbox.Mkdir("dir", 0o700))
				require.NoError(t, u.Sandbox.Symlink(target, "link"))
			})
			require.Equal(t, lost, s.lost, "%s to %s", pattern, target)
		}
	}
}

func TestRun_AwaitsASchedulerUntilItsTimeout(t *testing.T) {
	for outage, lost := range map[time.Duration]int{9 * time.Minute: 0, 11 * time.Minute: 1} {
		start := sync.OnceValue(time.Now)
		s := runUpload(t, 1, failPrefix("none", nil), func(u *Upload) {
			u.AwaitsScheduler = true
			u.FindLeader = func(context.Context, bool) (string, error) {
				if time.Since(start()) < outage {
					return "", errors.New("no leader")
				}
				return "http://scheduler.invalid", nil
			}
		})
		require.Equal(t, lost, s.lost)
	}
}
