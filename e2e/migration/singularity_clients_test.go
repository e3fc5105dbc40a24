package migration

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/internal/testsupport/mesostest"
	"github.com/perigee-sched/perigee/internal/testsupport/registrytest"
)

// recordedRequest is a client's request, with its expectations of the response.
type recordedRequest struct {
	line         int
	method, path string
	body         string
	status       int
	eventually   bool
	fields       [][2]string // where, and the value
}

func recordedRequests(t *testing.T, file string) (all []*recordedRequest) {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	for i, line := range strings.Split(string(text), "\n") {
		first, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch {
		case first == "" || first == "#":
		case strings.HasPrefix(line, " "):
			all[len(all)-1].fields = append(all[len(all)-1].fields, [2]string{first, rest})
		case first[0] <= '9':
			r := all[len(all)-1]
			r.status, err = strconv.Atoi(first)
			require.NoError(t, err)
			r.eventually = rest == "eventually"
		default:
			r := &recordedRequest{line: i + 1, method: first}
			r.path, r.body, _ = strings.Cut(rest, " ")
			all = append(all, r)
		}
	}
	return all
}

// valueAt returns the value at a path such as taskIds.healthy.0.id, or nil.
func valueAt(value any, place string) any {
	for name := range strings.SplitSeq(strings.Trim(place, "."), ".") {
		switch v := value.(type) {
		case map[string]any:
			value = v[name]
		case []any:
			if i, err := strconv.Atoi(name); err == nil {
				value = nil
				if i < len(v) {
					value = v[i]
				}
			}
		default:
			return nil
		}
	}
	return value
}

// mismatch describes how a value differs from a client's expectation, or returns "".
func mismatch(got any, want string, names map[string]string) string {
	right := false
	switch want {
	case "text":
		text, ok := got.(string)
		right = ok && text != ""
	case "number":
		n, ok := got.(float64)
		right = ok && n > 0
	case "list":
		_, right = got.([]any)
	case "nothing":
		right = got == nil
	case "task ID":
		id, _ := got.(map[string]any)
		right = id["id"] == fmt.Sprintf("%v-%v-%.0f-%v-%v-%v", id["requestId"], id["deployId"], id["startedAt"],
			id["instanceNo"], id["sanitizedHost"], id["sanitizedRackId"])
	default:
		if strings.HasPrefix(want, "$") {
			names[want], right = got.(string)
			break
		}
		text, _ := json.Marshal(got)
		var wanted any
		if err := json.Unmarshal([]byte(substitute(want, names)), &wanted); err != nil {
			return err.Error()
		}
		second, _ := json.Marshal(wanted)
		right = string(text) == string(second)
	}
	if right {
		return ""
	}
	return fmt.Sprintf("is %v, not %s", got, want)
}

func substitute(text string, names map[string]string) string {
	for name, value := range names {
		text = strings.ReplaceAll(text, name, value)
	}
	return text
}

// replay sends the request, and describes any mismatch in the response.
func (r *recordedRequest) replay(w *e2e.World, names map[string]string) string {
	q, err := http.NewRequestWithContext(w.Ctx, r.method, w.URL+"/singularity/api"+substitute(r.path, names),
		strings.NewReader(substitute(r.body, names)))
	require.NoError(w, err)
	resp, err := http.DefaultClient.Do(q)
	require.NoError(w, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(w, err)
	if resp.StatusCode != r.status {
		return fmt.Sprintf("%d: %s", resp.StatusCode, text)
	}
	var got any
	if resp.StatusCode == http.StatusOK {
		require.NoError(w, json.Unmarshal(text, &got))
	}
	for _, f := range r.fields {
		value := got
		if f[0] != "." {
			value = valueAt(got, f[0])
		}
		if diff := mismatch(value, f[1], names); diff != "" {
			return fmt.Sprintf("%s %s\n%s", f[0], diff, text)
		}
	}
	return ""
}

func TestSingularity_PublishedClientsFindWhatTheyNeed(t *testing.T) {
	t.Parallel()
	replayFile(t, startSingularity(t), "testdata/singularity-clients.txt", map[string]string{})
}

func TestSingularity_SettingsTakeEffectAndReadBack(t *testing.T) {
	t.Parallel()
	replayFile(t, startSingularity(t), "testdata/singularity-settings.txt", map[string]string{})
}

func TestSingularity_ImageWithoutACommand(t *testing.T) {
	e2e.RequireDocker(t)
	t.Parallel()
	w, _ := e2e.BeginWithEngine(t, mesostest.AgentOptions{}, "--singularity-enabled")
	image := program.ImageWithCommands(t, "/bin/sh")
	image.Entrypoint = []string{"/bin/sh", "-c", `printf '%s|' $INSTANCE_NO $((PORT0 == PORT_PORT0)) $A "$@"`, "sh"}
	image.Command = []string{"default"}
	name, _ := registrytest.Start(t).Push("print:1", image)
	replayFile(t, w, "testdata/singularity-image.txt", map[string]string{"$image": name})
}

func replayFile(t *testing.T, w *e2e.World, file string, names map[string]string) {
	for _, r := range recordedRequests(t, file) {
		at := fmt.Sprintf("%s:%d: %s %s", file, r.line, r.method, r.path)
		if r.eventually {
			require.EventuallyWithT(t, func(c *assert.CollectT) { assert.Empty(c, r.replay(w, names)) }, e2e.Timeout,
				100*time.Millisecond, at)
		} else {
			require.Empty(t, r.replay(w, names), at)
		}
	}
}
