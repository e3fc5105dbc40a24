package httpapi_test

import (
	"bytes"
	"io"
	"mime"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// oneTask starts a run and returns its task.
func (w *world) oneTask() string {
	w.Helper()
	w.put("etl/prod/load", batch)
	_, err := w.StartRuns(ctx, "etl/prod/load", []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(w, err)
	return w.awaitRunning("etl/prod/load", 1)[0].ID
}

func TestFiles_BrowseReadAndDownload(t *testing.T) { bubble.Run(t, testFiles_BrowseReadAndDownload) }
func testFiles_BrowseReadAndDownload(t *testing.T) {
	w := begin(t)
	task := w.oneTask()
	w.mesos.write(task, "data.txt", "0123456789")
	w.mesos.write(task, "logs/stdout", "hello\n")
	// Contains all byte values, and more than the 64 KiB that an agent returns per read.
	binary := make([]byte, 200_000)
	for i := range binary {
		binary[i] = byte(i * 7)
	}
	w.mesos.write(task, "core", string(binary))

	files, err := w.Files(ctx, task, "")
	require.NoError(t, err)
	byPath := map[string]api.File{}
	for _, f := range files {
		byPath[f.Path] = f
	}
	require.Len(t, byPath, 3)
	require.True(t, byPath["logs"].Directory)
	require.EqualValues(t, 10, byPath["data.txt"].Size)
	require.WithinDuration(t, time.Now(), byPath["data.txt"].Modified, time.Minute)
	files, err = w.Files(ctx, task, "logs/")
	require.NoError(t, err)
	require.Len(t, files, 1)
	require.Equal(t, "logs/stdout", files[0].Path)

	for _, c := range []struct {
		offset, length int64
		want           string
		at             int64
	}{
		{0, -1, "0123456789", 0}, {3, 4, "3456", 3}, {-3, -1, "789", 7}, {-3, 1, "7", 7}, {-99, -1, "0123456789", 0},
		{99, -1, "", 99}, {0, 0, "", 0},
	} {
		got, err := w.ReadFile(ctx, task, "data.txt", c.offset, c.length)
		require.NoError(t, err)
		require.Equal(t, c.want, string(got.Data), "%+v", c)
		require.Equal(t, c.at, got.Offset)
		require.EqualValues(t, 10, got.Size)
	}
	whole, err := w.ReadFile(ctx, task, "core", 0, -1)
	require.NoError(t, err)
	require.True(t, bytes.Equal(binary, whole.Data), "bytes that are no text stay as they are")

	r, err := w.DownloadFile(ctx, task, "core")
	require.NoError(t, err)
	defer r.Close()
	downloaded, err := io.ReadAll(r)
	require.NoError(t, err)
	require.True(t, bytes.Equal(binary, downloaded))
}

// countedBodies counts the bytes read of responses.
type countedBodies struct{ read atomic.Int64 }

type countedBody struct {
	io.ReadCloser
	read *atomic.Int64
}

func (b countedBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.read.Add(int64(n))
	return n, err
}

func (c *countedBodies) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := http.DefaultTransport.RoundTrip(r)
	if err == nil {
		resp.Body = countedBody{resp.Body, &c.read}
	}
	return resp, err
}

// HEAD returns the headers of a download, without reading the file.
func TestFiles_HeadOfADownload(t *testing.T) { bubble.Run(t, testFiles_HeadOfADownload) }
func testFiles_HeadOfADownload(t *testing.T) {
	var agents countedBodies
	w := begin(t, func(w *world) { w.options.Agents = &agents })
	task := w.oneTask()
	w.mesos.write(task, "core", "")
	require.NoError(t, os.Truncate(filepath.Join(w.mesos.sandbox(task), "core"), 64<<20))
	path := "/v1/tasks/" + task + "/files/download?path="
	a := w.do("HEAD", path+"core", "")
	require.Equal(t, http.StatusOK, a.status)
	require.Equal(t, "67108864", a.header.Get("Content-Length"))
	require.Equal(t, "attachment; filename=core", a.header.Get("Content-Disposition"))
	require.Zero(t, agents.read.Load())
	require.Equal(t, http.StatusNotFound, w.do("HEAD", path+"missing", "").status)
}

// File names are untrusted input, in headers too.
func TestFiles_NamesOfDownloads(t *testing.T) { bubble.Run(t, testFiles_NamesOfDownloads) }
func testFiles_NamesOfDownloads(t *testing.T) {
	w := begin(t)
	w.put("web/prod/hello", service)
	task := w.awaitRunning("web/prod/hello", 2)[0].ID
	for _, name := range []string{`a"b.txt`, "a b;c.txt", "größe.txt", "plain.txt", `back\slash`, "a=b"} {
		w.mesos.write(task, "logs/"+name, "hello")
		a := w.do("GET", "/v1/tasks/"+task+"/files/download?path="+url.QueryEscape("logs/"+name), "")
		require.Equal(t, "hello", a.body, name)
		kind, parameters, err := mime.ParseMediaType(a.header.Get("Content-Disposition"))
		require.NoError(t, err, a.header.Get("Content-Disposition"))
		require.Equal(t, "attachment", kind)
		require.Equal(t, name, parameters["filename"])
	}
}

func TestFiles_NothingOutsideOfTheSandbox(t *testing.T) {
	bubble.Run(t, testFiles_NothingOutsideOfTheSandbox)
}
func testFiles_NothingOutsideOfTheSandbox(t *testing.T) {
	w := begin(t)
	task := w.oneTask()
	w.mesos.write("another", "secret", "secret")
	require.NoError(t, os.Symlink("/etc", filepath.Join(w.mesos.sandbox(task), "etc")))
	for _, c := range []struct {
		path   string
		status int
	}{{"../another/secret", 400}, {"a/../../another/secret", 400}, {"/etc/passwd", 400}, {"..", 400}, {"%00", 400},
		{"etc/passwd", 403}, {"missing", 404}} {
		for _, endpoint := range []string{"files", "files/content", "files/download"} {
			w.do("GET", "/v1/tasks/"+task+"/"+endpoint+"?path="+c.path, "").problem(c.status)
		}
		if c.status == 400 {
			w.do("GET", "/v1/tasks/"+task+"/files/content?follow=true&path="+c.path, "").problem(c.status)
		}
	}
	w.mesos.write(task, "sub/file", "")
	p := w.do("GET", "/v1/tasks/"+task+"/files/content?path=sub", "").problem(http.StatusBadRequest)
	require.Contains(t, p.Detail, "directory")
}

// A run in the executor of an earlier run has its sandbox inside the earlier one's.
func TestFiles_SandboxInThatOfAnotherTask(t *testing.T) {
	bubble.Run(t, testFiles_SandboxInThatOfAnotherTask)
}
func testFiles_SandboxInThatOfAnotherTask(t *testing.T) {
	w := begin(t)
	task := w.oneTask()
	w.mesos.write(task, "data", "own")
	w.mesos.write("first/"+task, "data", "shared")
	w.mesos.write("first/another", "data", "secret")
	for _, c := range []struct{ reported, want string }{
		{task, "shared"}, {"another", "own"}, {task + "/../another", "own"},
	} {
		u := w.mesos.update(task, core.MesosRunning,
			&api.Report{Phase: api.PhaseRun, Sandbox: "/frameworks/fw-1/executors/first/runs/latest/" + c.reported})
		u.UUID = []byte(c.reported)
		w.deliver(u)
		got, err := w.ReadFile(ctx, task, "data", 0, -1)
		require.NoError(t, err)
		require.EqualValues(t, c.want, string(got.Data))
	}
}

func TestFiles_UnavailableAgent(t *testing.T) { bubble.Run(t, testFiles_UnavailableAgent) }
func testFiles_UnavailableAgent(t *testing.T) {
	w := begin(t)
	task := w.oneTask()
	w.mesos.agent.Close()
	p := w.do("GET", "/v1/tasks/"+task+"/files", "").problem(http.StatusBadGateway)
	require.Contains(t, p.Detail, "host-1")
	w.do("GET", "/v1/tasks/none/files", "").problem(http.StatusNotFound)
}

func TestFiles_TaskThatIsNotPlaced(t *testing.T) { bubble.Run(t, testFiles_TaskThatIsNotPlaced) }
func testFiles_TaskThatIsNotPlaced(t *testing.T) {
	w := begin(t)
	w.put("etl/prod/load", strings.Replace(batch, `"cpus":0.1`, `"cpus":1024`, 1)) // fits on no agent
	_, err := w.StartRuns(ctx, "etl/prod/load", []api.NewRun{{}}, client.WriteOptions{})
	require.NoError(t, err)
	page, err := w.Tasks(ctx, client.TaskFilter{Job: "etl/prod/load"})
	require.NoError(t, err)
	w.do("GET", "/v1/tasks/"+page.Items[0].ID+"/files", "").problem(http.StatusConflict)
}

// follow reads a file in the background. received returns the data that has arrived so far.
func (w *world) follow(task, path string, offset int64) (received func() string, end func() error) {
	w.Helper()
	r, err := w.FollowFile(ctx, task, path, offset)
	require.NoError(w, err)
	w.Cleanup(func() { r.Close() })
	chunks, done := make(chan string, 1000), make(chan error, 1)
	go func() {
		buffer := make([]byte, 4096)
		for {
			n, err := r.Read(buffer)
			chunks <- string(buffer[:n])
			if err != nil {
				done <- err
				return
			}
		}
	}()
	got := ""
	received = func() string {
		for {
			select {
			case c := <-chunks:
				got += c
			default:
				return got
			}
		}
	}
	return received, func() error {
		select {
		case err := <-done:
			return err
		case <-time.After(timeout):
			return io.ErrNoProgress
		}
	}
}

func TestFollow_GrowsRotatesAndEndsWithTheTask(t *testing.T) {
	bubble.Run(t, testFollow_GrowsRotatesAndEndsWithTheTask)
}
func testFollow_GrowsRotatesAndEndsWithTheTask(t *testing.T) {
	w := begin(t)
	task := w.oneTask()
	received, end := w.follow(task, "logs/stdout", 0) // does not exist yet
	w.mesos.write(task, "logs/stdout", "one\n")
	w.eventually("the first line", func() bool { return received() == "one\n" })
	dir := filepath.Join(w.mesos.sandbox(task), "logs")
	w.mesos.write(task, "logs/stdout", "one\ntwo\n")
	require.NoError(t, os.Rename(dir+"/stdout", dir+"/stdout.1"))
	w.mesos.write(task, "logs/stdout", "three, which is longer than what was there before\n")
	w.eventually("the rest of the old file, and the new one", func() bool {
		return received() == "one\ntwo\nthree, which is longer than what was there before\n"
	})
	w.mesos.write(task, "logs/stdout", "three, which is longer than what was there before\nlast\n")
	w.end(task, 0)
	require.Equal(t, io.EOF, end())
	require.True(t, strings.HasSuffix(received(), "before\nlast\n"), received())
}

func TestFollow_FromTheEndOfAFinishedTask(t *testing.T) {
	bubble.Run(t, testFollow_FromTheEndOfAFinishedTask)
}
func testFollow_FromTheEndOfAFinishedTask(t *testing.T) {
	w := begin(t)
	task := w.oneTask()
	w.mesos.write(task, "logs/stdout", strings.Repeat("x", 100_000)+"tail")
	w.end(task, 0)
	received, end := w.follow(task, "logs/stdout", -4)
	require.Equal(t, io.EOF, end())
	require.Equal(t, "tail", received())
	w.do("GET", "/v1/tasks/"+task+"/files/content?follow=true&path=missing", "").problem(http.StatusNotFound)
}

// A stream that ends before the end of the file must not look complete.
func TestFollow_EndOfTheServerIsNotTheEndOfTheFile(t *testing.T) {
	bubble.Run(t, testFollow_EndOfTheServerIsNotTheEndOfTheFile)
}
func testFollow_EndOfTheServerIsNotTheEndOfTheFile(t *testing.T) {
	w := begin(t)
	task := w.oneTask()
	w.mesos.write(task, "logs/stdout", "one\n")
	received, end := w.follow(task, "logs/stdout", 0)
	w.eventually("the first line", func() bool { return received() == "one\n" })
	w.api.CloseClientConnections()
	require.ErrorIs(t, end(), io.ErrUnexpectedEOF)
}

func TestFollow_WaitsForThePlacement(t *testing.T) { bubble.Run(t, testFollow_WaitsForThePlacement) }
func testFollow_WaitsForThePlacement(t *testing.T) {
	w := begin(t)
	w.mesos.hold(true)
	w.put("etl/prod/load", batch)
	w.eventually("no offer is left", func() bool {
		_, err := w.StartRuns(ctx, "etl/prod/load", []api.NewRun{{}}, client.WriteOptions{})
		require.NoError(t, err)
		page, err := w.Tasks(ctx, client.TaskFilter{Job: "etl/prod/load", State: "pending"})
		require.NoError(t, err)
		return len(page.Items) > 0
	})
	page, err := w.Tasks(ctx, client.TaskFilter{Job: "etl/prod/load", State: "pending"})
	require.NoError(t, err)
	task := page.Items[0].ID
	received, _ := w.follow(task, "logs/stdout", 0)
	w.mesos.write(task, "logs/stdout", "here\n")
	w.mesos.hold(false)
	w.deliver(w.mesos.offer())
	w.eventually("the file of the task that was placed", func() bool { return received() == "here\n" })
}
