package devcluster_test

import (
	"bufio"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// host is an executor's container that others are nested in.
type host struct {
	*testing.T
	f     *testFramework
	agent string
	id    map[string]any
}

func startHost(t *testing.T, opts devcluster.Options, container map[string]any) *host {
	opts.ExecutorRegistrationTimeout = time.Minute // it never subscribes
	c := start(t, opts)
	h := &host{
		T: t, f: subscribe(t, "http://"+c.MasterAddr(), ""), agent: "http://" + c.AgentAddr(c.Agents()[0]) + "/api/v1",
	}
	h.f.launchExecutor("exec sleep 1000", container)
	require.Eventually(t, func() bool {
		_, response := h.call(map[string]any{"type": "GET_CONTAINERS"})
		containers, _ := response["get_containers"].(map[string]any)["containers"].([]any)
		if len(containers) == 1 {
			h.id = containers[0].(map[string]any)["container_id"].(map[string]any)
		}
		return len(containers) == 1
	}, 30*time.Second, 5*time.Millisecond)
	return h
}

func (h *host) call(call map[string]any) (int, map[string]any) {
	h.Helper()
	resp, err := http.Post(h.agent, "application/json", body(h.T, call))
	require.NoError(h, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(h, err)
	var response map[string]any
	_ = json.Unmarshal(text, &response) // errors are plain text
	return resp.StatusCode, response
}

// nested makes a call about a nested container.
func (h *host) nested(typ, name string, more map[string]any) (int, map[string]any) {
	h.Helper()
	about := map[string]any{"container_id": map[string]any{"value": name, "parent": h.id}}
	maps.Copy(about, more)
	return h.call(map[string]any{"type": typ, strings.ToLower(typ): about})
}

// shutdown ends the executor.
func (h *host) shutdown() {
	h.Helper()
	_, response := h.call(map[string]any{"type": "GET_AGENT"})
	h.f.call("SHUTDOWN", map[string]any{
		"executor_id": map[string]any{"value": "executor"},
		"agent_id":    object(response, "get_agent", "agent_info", "id"),
	})
}

// awaitExit waits for a container's end and returns its wait status.
func (h *host) awaitExit(name string) float64 {
	h.Helper()
	code, response := h.nested("WAIT_NESTED_CONTAINER", name, nil)
	require.Equal(h, 200, code)
	return response["wait_nested_container"].(map[string]any)["exit_status"].(float64)
}

// session starts a command, sends it input, and returns its output.
func (h *host) session(name, command string, container map[string]any, input ...map[string]any) string {
	h.Helper()
	id := map[string]any{"value": name, "parent": h.id}
	about := map[string]any{"container_id": id, "command": map[string]any{"value": command}}
	if container != nil {
		about["container"] = container
	}
	r, err := http.NewRequestWithContext(h.Context(), "POST", h.agent,
		body(h.T, map[string]any{"type": "LAUNCH_NESTED_CONTAINER_SESSION", "launch_nested_container_session": about}))
	require.NoError(h, err)
	r.Header = http.Header{
		"Content-Type":   {"application/json"},
		"Accept":         {"application/recordio"},
		"Message-Accept": {"application/json"},
	}
	out, err := http.DefaultClient.Do(r)
	require.NoError(h, err)
	defer out.Body.Close()
	require.Equal(h, "application/recordio", out.Header.Get("Content-Type"))

	var records strings.Builder
	for _, about := range append([]map[string]any{{"type": "CONTAINER_ID", "container_id": id}}, input...) {
		text, err := json.Marshal(map[string]any{"type": "ATTACH_CONTAINER_INPUT", "attach_container_input": about})
		require.NoError(h, err)
		fmt.Fprintf(&records, "%d\n%s", len(text), text)
	}
	in, err := http.NewRequestWithContext(h.Context(), "POST", h.agent, strings.NewReader(records.String()))
	require.NoError(h, err)
	in.Header = http.Header{"Content-Type": {"application/recordio"}, "Message-Content-Type": {"application/json"}}
	attached, err := http.DefaultClient.Do(in)
	require.NoError(h, err)
	defer attached.Body.Close()
	require.Equal(h, 200, attached.StatusCode)

	var all strings.Builder
	for stream := bufio.NewReader(out.Body); ; {
		var length int
		if _, err := fmt.Fscanf(stream, "%d\n", &length); err != nil {
			return all.String()
		}
		var record struct{ Data struct{ Data string } }
		text := make([]byte, length)
		_, err := io.ReadFull(stream, text)
		require.NoError(h, err)
		require.NoError(h, json.Unmarshal(text, &record))
		data, err := base64.StdEncoding.DecodeString(record.Data.Data)
		require.NoError(h, err)
		all.Write(data)
	}
}

func stdinRecord(text string) map[string]any {
	return map[string]any{"type": "PROCESS_IO", "process_io": map[string]any{"type": "DATA",
		"data": map[string]any{"type": "STDIN", "data": base64.StdEncoding.EncodeToString([]byte(text))}}}
}

func TestNested_Session(t *testing.T) {
	t.Parallel()
	h := startHost(t, conformanceOptions(t.TempDir()), nil)
	require.Equal(t, "executor says hello\n",
		h.session("pipes", `read word; echo "$MESOS_EXECUTOR_ID says $word"; cat; exit 7`, nil,
			stdinRecord("hello\n"), stdinRecord("")))
	require.InDelta(t, 7<<8, h.awaitExit("pipes"), 0)

	size := map[string]any{"type": "PROCESS_IO",
		"process_io": map[string]any{"type": "CONTROL", "control": map[string]any{
			"type": "TTY_INFO", "tty_info": map[string]any{"window_size": map[string]any{"rows": 30, "columns": 40}}}}}
	terminal := map[string]any{"type": "MESOS", "tty_info": map[string]any{}}
	require.Equal(t, "x\r\n30 40\r\n",
		h.session("terminal", "read line; stty size", terminal, size, stdinRecord("x\n")))
	require.InDelta(t, 0, h.awaitExit("terminal"), 0)
}

func TestNested_SidecarEndsWithItsExecutor(t *testing.T) {
	t.Parallel()
	h := startHost(t, conformanceOptions(t.TempDir()), nil)
	launch := func(name, command string) int {
		code, _ := h.nested("LAUNCH_NESTED_CONTAINER", name,
			map[string]any{"command": map[string]any{"value": command}})
		return code
	}
	require.Equal(t, 200, launch("short", "exit 3"))
	require.InDelta(t, 3<<8, h.awaitExit("short"), 0)
	require.Equal(t, 200, launch("short", "exit 4"), "its id is free again")
	require.InDelta(t, 4<<8, h.awaitExit("short"), 0)
	require.Equal(t, 200, launch("long", "sleep 1000 & sleep 1000"))
	require.Equal(t, 202, launch("long", "true"))

	ended := make(chan float64, 1)
	go func() { ended <- h.awaitExit("long") }()
	h.shutdown()
	require.InDelta(t, 9, <-ended, 0)
}

// An agent without image support reports that, and so does the task's status.
func TestUnsupported_Image(t *testing.T) {
	t.Parallel()
	f := subscribe(t, "http://"+start(t, conformanceOptions(t.TempDir())).MasterAddr(), "")
	offer := f.offer()
	task := taskOf("task", offer, map[string]any{"container": map[string]any{"type": "MESOS",
		"mesos": map[string]any{"image": map[string]any{"type": "DOCKER", "docker": map[string]any{"name": "shop"}}}}})
	f.accept(offer, task)
	e := f.awaitState("task", "TASK_FAILED")
	require.Equal(t, "Failed to launch container: Unsupported container image type: DOCKER",
		text(e, "update", "status", "message"))
}

// A session sees its executor's volumes, which are invisible outside the container.
func TestVolumes_InASession(t *testing.T) {
	t.Parallel()
	testenv.RequireMounts(t)
	models, opts := t.TempDir(), conformanceOptions(t.TempDir())
	require.NoError(t, os.Chmod(models, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(models, "weights"), []byte("from the machine\n"), 0o644))
	opts.Agents[0].Volumes = true
	h := startHost(t, opts,
		map[string]any{"type": "MESOS", "volumes": []any{map[string]any{"container_path": "models", "mode": "RO",
			"source": map[string]any{"type": "HOST_PATH", "host_path": map[string]any{"path": models}}}}})
	require.Equal(t, "from the machine\nread-only\n",
		h.session("look", "cat models/weights; touch models/new 2>/dev/null || echo read-only", nil))
}
