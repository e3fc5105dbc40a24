package httpapi_test

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/tasks/outputs"
)

// memoryOutputs is a store in memory.
type memoryOutputs struct {
	mu    sync.Mutex
	files map[string][]byte
}

func (s *memoryOutputs) Grant(object string) (api.UploadGrant, error) {
	return api.UploadGrant{URL: "http://store/" + object}, nil
}

func (s *memoryOutputs) Open(_ context.Context, object string, from, length int64) (*outputs.Object, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	text, ok := s.files[object]
	if !ok {
		return nil, outputs.ErrNotFound
	}
	rest := text[from:]
	if length >= 0 {
		rest = rest[:min(length, int64(len(rest)))]
	}
	return &outputs.Object{ReadCloser: io.NopCloser(bytes.NewReader(rest)), Size: int64(len(text))}, nil
}

func (s *memoryOutputs) Put(_ context.Context, object string, text []byte) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.files[object] = text
	return nil
}

func (s *memoryOutputs) Remove(context.Context, string) error { return nil }

// upload stores files as the executor of a task does at its end.
func (s *memoryOutputs) upload(t *testing.T, at string, all api.Outputs, files map[string]string) {
	t.Helper()
	index, err := json.Marshal(all)
	require.NoError(t, err)
	require.NoError(t, s.Put(ctx, at+"index.json", index))
	for name, text := range files {
		require.NoError(t, s.Put(ctx, at+name, []byte(text)))
	}
}

func withOutputs(s *memoryOutputs) func(*world) { return func(w *world) { w.options.Outputs = s } }

func TestOutputs_AreListedAndRead(t *testing.T) { bubble.Run(t, testOutputs_AreListedAndRead) }
func testOutputs_AreListedAndRead(t *testing.T) {
	s := &memoryOutputs{files: map[string][]byte{}}
	w := begin(t, withOutputs(s))
	task := w.oneTask()
	path := "/v1/tasks/" + task + "/outputs"
	require.Contains(t, w.do("GET", path, "").problem(http.StatusNotFound).Detail, "has not ended yet")
	r := w.engine.View().Task(task)
	modified := time.Unix(1e9, 0).UTC()
	s.upload(t, r.Job+"/"+r.Run+"/"+task+"/", api.Outputs{Task: task, UploadedAt: modified, Files: []api.Output{
		{Path: "shots/a.PNG", Size: 10, SHA256: "abc", Modified: &modified}, {Path: "x.html", Size: 1},
		{Path: "expired", Size: 1}, {Path: "big", Error: "it is larger than 5GiB"}}},
		map[string]string{"files/shots/a.PNG": "0123456789", "files/x.html": "x"})
	w.end(task, 0)
	require.Len(t, read[api.Outputs](w, path).Files, 4)
	expired := w.do("GET", path+"/content?path=expired", "").problem(http.StatusNotFound)
	require.Equal(t, "expired is no longer in the store", expired.Detail)

	a := w.do("GET", path+"/content?path=shots/a.PNG", "", "Range: bytes=2-4")
	require.Equal(t, http.StatusPartialContent, a.status)
	require.Equal(t, "234", a.body)
	require.Equal(t, "image/png", a.header.Get("Content-Type"))
	a = w.do("GET", path+"/content?path=x.html", "")
	require.Equal(t, "x", a.body)
	require.Equal(t, "application/octet-stream", a.header.Get("Content-Type"), "pages of strangers are never shown")
	require.Contains(t, a.header.Get("Content-Security-Policy"), "sandbox")
	require.Contains(t, w.do("GET", path+"/content?path=big", "").problem(http.StatusNotFound).Detail,
		"was not uploaded: it is larger")
	w.do("GET", path+"/content?path=../index.json", "").problem(http.StatusNotFound)
}

func TestOutputs_HaveTheLogWhenTheAgentHasNot(t *testing.T) {
	bubble.Run(t, testOutputs_HaveTheLogWhenTheAgentHasNot)
}
func testOutputs_HaveTheLogWhenTheAgentHasNot(t *testing.T) {
	s := &memoryOutputs{files: map[string][]byte{}}
	w := begin(t, withOutputs(s))
	task := w.oneTask()
	r := w.engine.View().Task(task)
	s.upload(t, r.Job+"/"+r.Run+"/"+task+"/", api.Outputs{Task: task,
		Logs: []api.Output{{Path: ".logs/stdout.0", Size: 8}, {Path: ".logs/stdout.8", Size: 6}}},
		map[string]string{"logs/stdout.0": "one\ntwo\n", "logs/stdout.8": "three\n"})
	w.mesos.write(task, ".logs/stdout.0", "here\n")
	w.end(task, 0)
	require.Contains(t, w.do("GET", "/v1/tasks/"+task+"/log", "").body, "here", "the agent is nearer")
	require.NoError(t, os.RemoveAll(w.mesos.sandbox(task)))
	require.Equal(t, `{"place":"8","line":"two"}`+"\n"+`{"place":"14","line":"three"}`+"\n",
		w.do("GET", "/v1/tasks/"+task+"/log?lines=2", "").body)
	require.Equal(t, 3, strings.Count(w.do("GET", "/v1/jobs/"+r.Job+"/log?stream=stdout", "").body, `"line"`))
}

func TestUploads_AreGrantedToTheTaskAlone(t *testing.T) {
	bubble.Run(t, testUploads_AreGrantedToTheTaskAlone)
}
func testUploads_AreGrantedToTheTaskAlone(t *testing.T) {
	w := begin(t, withOutputs(&memoryOutputs{}))
	task := w.oneTask()
	key := core.TaskKey(w.engine.View().Cluster(), task)
	query := func(task, key string, objects ...string) response {
		t.Helper()
		text, err := json.Marshal(api.UploadRequest{Task: task, Key: key, Objects: objects})
		require.NoError(t, err)
		return w.do("POST", api.UploadPath, string(text))
	}
	a := query(task, key, "files/a b", "index.json")
	require.Equal(t, http.StatusOK, a.status, a.body)
	require.Contains(t, a.body, "etl/prod/load/"+w.engine.View().Task(task).Run+"/"+task+"/files/a b")
	query(task, key, "../other").problem(http.StatusUnprocessableEntity)
	query(task, key, make([]string, 101)...).problem(http.StatusUnprocessableEntity)
	query(task, "", "files/a").problem(http.StatusForbidden)
	query("other", key, "files/a").problem(http.StatusForbidden)
	w.end(task, 0)
	query(task, key, "files/a").problem(http.StatusConflict)
}
