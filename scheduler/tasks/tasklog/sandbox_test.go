package tasklog

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// An agent whose kernel has pages of 64 KiB, as on arm64, returns up to 1 MiB unless it is asked for less.
func TestSandbox_ReadsFromAgentsWithLargePages(t *testing.T) {
	t.Parallel()
	file := strings.Repeat("0123456789abcde\n", 1<<17)
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		offset, err := strconv.Atoi(r.URL.Query().Get("offset"))
		length, none := strconv.Atoi(r.URL.Query().Get("length"))
		if err != nil {
			w.WriteHeader(http.StatusBadRequest)
			return
		}
		if offset == -1 {
			_ = json.NewEncoder(w).Encode(map[string]any{"data": "", "offset": len(file)})
			return
		}
		if none != nil {
			length = len(file)
		}
		_ = json.NewEncoder(w).Encode(map[string]any{
			"data": file[offset:min(len(file), offset+min(length, 1<<20))], "offset": offset,
		})
	}))
	defer agent.Close()
	box := &Sandbox{client: NewClient(nil), url: agent.URL, host: "a1", dir: "/sandbox"}
	size, err := box.Size(t.Context(), "stdout")
	require.NoError(t, err)
	require.EqualValues(t, len(file), size)
	for _, length := range []int64{-1, 1 << 30} {
		data, at, err := box.Read(t.Context(), "stdout", 16, length)
		require.NoError(t, err)
		require.EqualValues(t, 16, at)
		require.Equal(t, file[16:16+maxRead], string(data))
	}
}

func TestSandbox_FindsSegmentsThatLeftTheFolder(t *testing.T) {
	t.Parallel()
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Query().Get("path") {
		case "/sandbox/.perigee-logs-t1/.logs":
			_ = json.NewEncoder(w).Encode([]agentFile{{Path: "/sandbox/.perigee-logs-t1/.logs/stdout.0", Size: 3}})
		case "/sandbox/.perigee-logs-t1/.logs/stdout.0":
			_ = json.NewEncoder(w).Encode(map[string]any{"data": "hi\n", "offset": 0})
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer agent.Close()
	box, err := NewSandbox(NewClient(nil), "f1", &record.Task{Id: "t1", AgentUrl: agent.URL, Sandbox: "/sandbox/t1"})
	require.NoError(t, err)
	data, _, err := (&segmentLog{stream: "stdout"}).next(t.Context(), box)
	require.NoError(t, err)
	require.Equal(t, "hi\n", string(data))
}
