package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/perigee-sched/perigee/internal/retry"
)

// filesScenario shows how a client finds and reads a sandbox: through the agent's /state, the virtual path, and the
// operator API.
func filesScenario(t *T) {
	f := Subscribe(t)
	f.Launch(shellTask("task",
		"printf 0123456789 > data.txt; mkdir sub; printf inner > sub/inner.txt; printf done > mark; sleep 1000"))
	f.Until("task", "TASK_RUNNING")
	virtual := fmt.Sprintf("/frameworks/%s/executors/task/runs/latest", f.ID)
	t.Eventually("the task has written its files", eventTimeout, func() bool {
		content, _ := t.readFile(virtual + "/mark")
		return content == "done"
	})

	t.Section("the sandbox in the agent's /state")
	resp := t.Quiet(get(t.Agent + "/state"))
	state, err := decode([]byte(resp.Body))
	if err != nil {
		t.Fatalf("/state: %v", err)
	}
	var dir string
	for _, fw := range list(state, "frameworks") {
		for _, e := range list(fw, "executors") {
			if str(fw, "id") == f.ID {
				dir = str(e, "directory")
				t.Note("keys of an executor: %s", strings.Join(sortedKeys(e.(J)), ", "))
			}
		}
	}
	t.Note("frameworks[].executors[].directory: %s", dir)
	t.Note("keys of a framework's executor in /containers: %s", func() string {
		v, _ := decode([]byte(t.Quiet(get(t.Agent + "/containers")).Body))
		containers, _ := v.([]any)
		for _, c := range containers {
			if str(c, "framework_id") == f.ID {
				return strings.Join(sortedKeys(c.(J)), ", ")
			}
		}
		return "no entry"
	}())

	query := func(endpoint, path, params string) Request {
		return get(t.Agent + "/files/" + endpoint + "?path=" + url.QueryEscape(path) + params)
	}
	browse := func(path string) {
		r := query("browse", path, "")
		resp := t.Quiet(r)
		var entries []J
		if err := json.Unmarshal([]byte(resp.Body), &entries); err == nil {
			// Mask sizes that depend on the file system, and those of logs, which vary.
			for _, e := range entries {
				mode, _ := e["mode"].(string)
				if strings.HasPrefix(mode, "d") || strings.HasSuffix(str(e, "path"), "/stdout") ||
					strings.HasSuffix(str(e, "path"), "/stderr") {
					e["size"], e["nlink"] = "<file system>", "<file system>"
				}
			}
			b, _ := json.Marshal(entries)
			resp.Body = string(b)
		}
		t.Show(Record{Request: &r, Response: &resp})
	}
	t.Section("/files/browse")
	browse(dir)
	t.Section("/files/browse of a directory without look-up")
	browse(virtual + "/sub")
	t.Section("/files/browse of a path with a slash at its end, of a file, of nothing")
	browse(dir + "/sub/")
	browse(dir + "/data.txt")
	browse(dir + "/missing")
	t.Do(get(t.Agent + "/files/browse"))

	t.Section("/files/read")
	for _, params := range []string{"", "&offset=0", "&offset=3&length=4", "&offset=10", "&offset=11", "&offset=1000",
		"&offset=0&length=1000", "&offset=0&length=0", "&offset=-1", "&offset=-1&length=4", "&offset=0&length=-1",
		"&offset=-2", "&offset=x"} {
		t.Do(query("read", dir+"/data.txt", params))
	}
	t.Section("/files/read without look-up")
	t.Do(query("read", virtual+"/data.txt", "&offset=0"))
	t.Section("/files/read of what cannot be read")
	t.Do(get(t.Agent + "/files/read"))
	t.Do(query("read", dir+"/missing", "&offset=0"))
	t.Do(query("read", dir, "&offset=0"))
	t.Do(query("read", "/etc/passwd", "&offset=0"))
	t.Do(query("read", dir+"/../../../../../../../../../../../etc/passwd", "&offset=0"))
	t.Section("/files/download")
	t.Do(query("download", dir+"/data.txt", ""))
	t.Do(query("download", dir+"/missing", ""))
	t.Do(query("download", dir, ""))

	t.Section("operator API: LIST_FILES and READ_FILE")
	api := operatorURL(t.Agent)
	t.Do(post(api, J{"type": "LIST_FILES", "list_files": J{"path": virtual + "/sub"}}))
	t.Do(post(api, J{"type": "LIST_FILES", "list_files": J{"path": dir + "/missing"}}))
	t.Do(post(api, J{"type": "READ_FILE", "read_file": J{"path": dir + "/data.txt", "offset": 3, "length": 4}}))
	t.Do(post(api, J{"type": "READ_FILE", "read_file": J{"path": dir + "/data.txt", "offset": 3}}))
	t.Do(post(api, J{"type": "READ_FILE", "read_file": J{"path": dir + "/data.txt", "offset": 1000}}))
	t.Do(post(api, J{"type": "READ_FILE", "read_file": J{"path": dir + "/missing", "offset": 0}}))
	t.Do(post(api, J{"type": "READ_FILE", "read_file": J{"path": dir + "/data.txt"}}))

	t.Section("the sandbox outlives its executor")
	f.Send("KILL", J{"task_id": J{"value": "task"}})
	f.Until("task", "TASK_KILLED")
	t.Eventually("the executor is gone", eventTimeout, func() bool { return t.container(f, "task") == nil })
	t.Do(query("read", virtual+"/data.txt", "&offset=0"))
}

// fileServer serves files to the fetcher and counts the downloads.
type fileServer struct {
	base  string
	mu    sync.Mutex
	count map[string]int
}

func newFileServer(t *T) *fileServer {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatalf("%v", err)
	}
	s := &fileServer{base: "http://" + l.Addr().String(), count: map[string]int{}}
	archive := tarball()
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			s.mu.Lock()
			s.count[r.URL.Path]++
			s.mu.Unlock()
		}
		var content []byte
		switch r.URL.Path {
		case "/plain.txt", "/cached.txt":
			content = []byte("plain\n")
		case "/script.sh":
			content = []byte("#!/bin/sh\necho script ran\n")
		case "/slow":
			retry.Sleep(r.Context(), eventTimeout)
			return
		case "/archive.tar.gz", "/packed.tar.gz":
			content = archive
		default:
			http.NotFound(w, r)
			return
		}
		// The cache requests the size before it fetches.
		w.Header().Set("Content-Length", fmt.Sprint(len(content)))
		_, _ = w.Write(content)
	})}
	go func() { _ = server.Serve(l) }()
	t.Cleanup(func() { _ = server.Close() })
	return s
}

func (s *fileServer) downloads(path string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.count[path]
}

func tarball() []byte {
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	w := tar.NewWriter(z)
	content := []byte("from the archive\n")
	_ = w.WriteHeader(&tar.Header{Name: "inside/file.txt", Mode: 0o640, Size: int64(len(content))})
	_, _ = w.Write(content)
	_ = w.Close()
	_ = z.Close()
	return b.Bytes()
}

// fetcherScenario shows how the fetcher handles URIs, by listing the sandbox, and how a failed fetch affects the task.
func fetcherScenario(t *T) {
	f := Subscribe(t)
	s := newFileServer(t)
	launch := func(id, command string, uris ...any) {
		f.Launch(func(offer J) J {
			task := shellTask(id, command)(offer)
			sub(task, "command")["uris"] = uris
			return task
		})
	}
	const listing = `{ find . -type f ! -name listing ! -name stdout ! -name stderr -exec stat -c '%A %n' {} + | sort -k2; ./script.sh 2>&1; cat renamed.txt; } > listing 2>&1; :`
	show := func(id string) {
		content, _ := t.readFile(fmt.Sprintf("/frameworks/%s/executors/%s/runs/latest/listing", f.ID, id))
		for _, line := range lines(content) {
			t.Note("sandbox: %s", line)
		}
	}
	t.Section("plain, renamed, executable, extracted, packed, from a file")
	local := filepath.Join(os.TempDir(), "mesos-conformance-"+newUUID())
	t.norm.Literal(local, "<local-file>")
	if err := os.WriteFile(local, []byte("local\n"), 0o640); err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(func() { _ = os.Remove(local) })
	uris := []any{
		J{"value": s.base + "/plain.txt"},
		J{"value": s.base + "/plain.txt", "output_file": "renamed.txt"},
		J{"value": s.base + "/script.sh", "executable": true},
		J{"value": s.base + "/archive.tar.gz"},
		J{"value": s.base + "/packed.tar.gz", "extract": false},
		J{"value": s.base + "/plain.txt", "output_file": "deep/er/file.txt"},
		J{"value": "file://" + local, "output_file": "from-file"},
		J{"value": local, "output_file": "from-path"},
	}
	for _, u := range uris {
		t.ShowValue("uri", u)
	}
	launch("kinds", listing, uris...)
	f.UntilShown("kinds", "TASK_FINISHED")
	show("kinds")

	t.Section("with cache, twice")
	for _, id := range []string{"cache-1", "cache-2"} {
		launch(id, listing, J{"value": s.base + "/cached.txt", "cache": true, "output_file": "renamed.txt"},
			J{"value": s.base + "/script.sh", "cache": true, "executable": true})
		f.Until(id, "TASK_FINISHED")
		show(id)
		t.Note("GETs of cached.txt so far: %d", s.downloads("/cached.txt"))
	}
	for _, c := range []struct {
		id, label string
		uri       J
	}{
		{"missing", "the server answers 404", J{"value": s.base + "/missing"}},
		{"missing-cached", "the server answers 404, with cache", J{"value": s.base + "/missing", "cache": true}},
		{"refused", "nothing listens", J{"value": "http://" + t.closedAddress() + "/file"}},
		{"no-file", "no such file", J{"value": "file:///no/such/file"}},
		{"scheme", "a scheme that nobody knows", J{"value": "gopher://127.0.0.1/file"}},
		{"outside", "an output_file outside of the sandbox",
			J{"value": s.base + "/plain.txt", "output_file": "../file"}},
		{"empty", "an empty value", J{"value": ""}},
	} {
		t.Section("%s", c.label)
		t.ShowValue("uri", c.uri)
		launch(c.id, "true", c.uri)
		f.UntilEnd(c.id)
	}
	t.Section("for a custom executor")
	fetchForExecutor(t, f, "custom", s.base+"/missing")
	f.UpdateAck("custom")
	// The launch helper exits with 1 when the agent closes its pipe, unless the agent's SIGKILL arrives first.
	const exited, killed = "256", "9"
	failure := sub(f.Take("FAILURE").Body, "failure")
	status := fmt.Sprint(failure["status"])
	t.Note("FAILURE of executor %s, with status %s or %s: %v", str(failure, "executor_id", "value"), exited, killed,
		status == exited || status == killed)
}

func fetchForExecutor(t *T, f *Framework, id, uri string) {
	f.Launch(func(offer J) J {
		task := t.executorTask(id, id, modeTask, taskHold)(offer)
		sub(task, "executor", "command")["uris"] = []any{J{"value": uri}}
		return task
	})
}

// fetchTimeoutScenario shows that fetching counts towards the time that an
// executor has to register.
func fetchTimeoutScenario(t *T) {
	f := Subscribe(t)
	s := newFileServer(t)
	t.Section("a file that takes longer than the agent's --executor_registration_timeout of 5 seconds")
	fetchForExecutor(t, f, "slow", s.base+"/slow")
	f.Outcome("the task", "slow")
	f.Take("FAILURE")
}
