package ui_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/internal/testsupport/testport"
	"github.com/perigee-sched/perigee/internal/testsupport/testtier"

	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/ui"
)

// startSchedulerProcess starts a scheduler without a Mesos master, and returns its URL. It is a process of its own, as
// in a release: the race detector would make the test ten times as long.
func startSchedulerProcess(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	perigee, err := program.Perigee("..", dir)
	require.NoError(t, err)
	p, err := program.Start(dir, "scheduler", perigee, "scheduler", "--config", os.DevNull,
		"--api-listen", "127.0.0.1:0", "--mesos-master", testport.Closed(t),
		"--journal-url", "file://"+filepath.Join(dir, "journal"), "--history-url", "none", "--defaults-user", "nobody",
		"--limits-requests", "0", "--new-cluster") // no Mesos can confirm that
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		require.NoError(t, p.End(ctx, syscall.SIGTERM))
	})
	line, err := p.Stdout.Await(ctx, "answers at ")
	require.NoError(t, err)
	_, at, _ := strings.Cut(line, "answers at ")
	require.Eventually(t, func() bool {
		status, _ := send(t, "PUT", at+"/v1/jobs/web/devel/x", "", batch)
		return status < 300
	}, time.Minute, 10*time.Millisecond)
	return at
}

const batch = `{"kind": "batch", "command": "true", "resources": {"cpus": 0.1, "memory": "8MiB"}, "parameters": {"a": {"default": "1"}}}`

func send(t *testing.T, method, address, kind, body string) (status int, response []byte) {
	t.Helper()
	r, err := http.NewRequest(method, address, strings.NewReader(body))
	require.NoError(t, err)
	if kind != "" {
		r.Header.Set("Content-Type", kind)
	}
	resp, err := http.DefaultTransport.RoundTrip(r)
	require.NoError(t, err)
	defer resp.Body.Close()
	response, err = io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, response
}

// buildBody returns begin, then numbered items until size bytes or limit items are reached, then end.
func buildBody(size, limit int, begin, item, between, end string) string {
	var b strings.Builder
	b.WriteString(begin)
	for i := 0; i < limit && b.Len()+len(item)+len(between)+len(end)+8 < size; i++ {
		if i > 0 {
			b.WriteString(between)
		}
		b.WriteString(strings.ReplaceAll(item, "#", strconv.FormatInt(int64(i), 36)))
	}
	return b.String() + end
}

// costlyBodies returns bodies of the given size with as many values, or as many errors, as possible. Some have as many
// values as are allowed, and others more.
func costlyBodies(size int) map[string]string {
	const all = 1 << 30
	spec := buildBody(size/50, 9000, `{"kind":"service","env":{`, `"1#":""`, ",", `},"labels":{" ":""},"x":1}`)
	run := buildBody(size/5000, 100, `{"parameters":{`, `"#":"1"`, ",", `}}`)
	return map[string]string{
		"unknown fields":     buildBody(size, 9000, `{`, `"#":1`, ",", `}`),
		"too many fields":    buildBody(size, all, `{`, `"#":1`, ",", `}`),
		"a wrong spec":       buildBody(size, 9000, `{"spec":{"env":{`, `"1#":""`, ",", `}}}`),
		"wrong specs":        buildBody(size, 50, `{"specs":[`, spec, ",", `]}`),
		"unknown parameters": buildBody(size, 5000, `{"runs":[`, run, ",", `]}`),
		"wrong runs":         buildBody(size, 90_000, `{"runs":[`, `{"#":1,"parameters":{"#":[]}}`, ",", `]}`),
		"right runs":         buildBody(size, 5000, `{"runs":[`, `{"group":"#"}`, ",", `]}`),
		"values":             buildBody(size, 500_000, `{"jobs":[`, `0`, ",", `]}`),
		"one text":           `{"message":"` + strings.Repeat("<", size-20) + `"}`,
		"depth":              strings.Repeat("[", size),
	}
}

// costlyForms is like costlyBodies, for forms.
func costlyForms(size int) map[string]string {
	aliases := "a: &a \"" + strings.Repeat("x", size/4) + "\"\nb: [*a" + strings.Repeat(",*a", size/16) + "]"
	return map[string]string{
		"aliases": "spec=" + url.QueryEscape(aliases),
		"fields":  buildBody(size, size, "spec=", "#%3A+1%0A", "", ""),
		"jobs":    buildBody(size, size, "reason=x&jobs=", "web/devel/#", "+", ""),
		"names":   buildBody(size, size, "", "#=1", "&", ""),
		"values": "token=" + strings.Repeat("x", size/4) + "&to=" + strings.Repeat("/", size/4) + "&theme=" +
			strings.Repeat("x", size/4),
	}
}

// cost is the resources that a request consumed.
type cost struct {
	allocated uint64 // bytes, so at most this much memory
	cpu       time.Duration
	response  int // bytes
}

func measure(t *testing.T, at string, do func() int) (c cost) {
	t.Helper()
	allocated, cpu := resourcesSpent(t, at)
	c.response = do()
	allocatedNow, cpuNow := resourcesSpent(t, at)
	c.allocated, c.cpu = uint64(allocatedNow-allocated), time.Duration((cpuNow-cpu)*float64(time.Second))
	return c
}

// resourcesSpent returns the bytes that a scheduler has allocated since its start, and its CPU time in seconds.
func resourcesSpent(t *testing.T, at string) (allocated, cpu float64) {
	t.Helper()
	_, text := send(t, "GET", at+"/metrics", "", "")
	figure := func(name string) float64 {
		_, rest, found := strings.Cut(string(text), "\n"+name+" ")
		require.True(t, found, name)
		value, _, _ := strings.Cut(rest, "\n")
		n, err := strconv.ParseFloat(value, 64)
		require.NoError(t, err)
		return n
	}
	return figure("go_memstats_alloc_bytes_total"), figure("process_cpu_seconds_total")
}

// require checks a cost against the size of its request. The factors are several times the cost of the worst bodies;
// without limits on decoding, they cost a hundred times as much.
func (c cost) require(t *testing.T, desc string, size int) {
	t.Helper()
	t.Logf("%-60s %8d bytes: %4d MiB, %6s, answer %d",
		desc, size, c.allocated>>20, c.cpu.Round(time.Millisecond), c.response)
	require.Less(t, c.allocated, uint64(32<<20+100*size), "bytes allocated for %s", desc)
	require.Less(t, c.cpu, 2*time.Second+time.Duration(size)*time.Microsecond, "CPU time for %s", desc)
	require.Less(t, c.response, 600<<10+2*size/8, "bytes of the answer to %s", desc)
}

var variables = regexp.MustCompile(`\{[a-z]+(:[^}]*)?\}`)

// fill replaces the variables of a path template.
func fill(path string) string {
	path = strings.NewReplacer("{team}", "web", "{stage}", "devel", "{name}", "x", "{number}", "1").Replace(path)
	return variables.ReplaceAllString(path, "none")
}

// sampledOperations get the costly bodies in every tier. The others get them in the tier All, which takes minutes.
var sampledOperations = []string{"put-job", "start-runs", "create-webhook", "create-token"}

// Every operation and every form takes the worst bodies of the size that it allows. Nothing else uses
// the scheduler, because the test measures its whole process.
func TestCosts_AreBoundedByTheSizeOfTheRequest(t *testing.T) {
	testtier.Require(t, testtier.Integration)
	exhaustive := testtier.Current() == testtier.All
	at := startSchedulerProcess(t)
	var description struct {
		Paths map[string]map[string]struct{ OperationID string }
	}
	_, text := send(t, "GET", at+"/openapi.json", "", "")
	require.NoError(t, json.Unmarshal(text, &description))
	allowed := regexp.MustCompile(`longer than the (\d+) bytes`)
	operations := 0
	for path, methods := range description.Paths {
		for method, op := range methods {
			if op.OperationID == "step-down" {
				continue // it takes no body, as many others
			}
			method, path := strings.ToUpper(method), at+fill(path)
			status, response := send(t, method, path, "", strings.Repeat(" ", 9<<20))
			if status == http.StatusNotFound && !allowed.Match(response) { // it looks at the object first
				continue
			}
			limit := allowed.FindSubmatch(response)
			require.NotNil(t, limit, "%s returns %d without its limit: %s", op.OperationID, status, response)
			size, err := strconv.Atoi(string(limit[1]))
			require.NoError(t, err)
			operations++
			if !exhaustive && !slices.Contains(sampledOperations, op.OperationID) {
				continue
			}
			for name, body := range costlyBodies(size) {
				measure(t, at, func() int {
					status, response := send(t, method, path, "", body)
					require.NotEqual(t, http.StatusInternalServerError, status, "%s: %s", op.OperationID, response)
					return len(response)
				}).require(t, op.OperationID+" with "+name, size)
			}
		}
	}
	require.Greater(t, operations, 80)

	pages, err := ui.New(ui.Options{API: http.NotFoundHandler()})
	require.NoError(t, err)
	forms := pages.Forms()
	require.Greater(t, len(forms), 30)
	if !exhaustive {
		forms = slices.DeleteFunc(forms, func(path string) bool {
			return !strings.HasSuffix(path, "/edit") && !strings.HasSuffix(path, "/sign-in")
		})
		require.NotEmpty(t, forms)
	}
	const size = 500 << 10
	for _, path := range forms {
		for name, body := range costlyForms(size) {
			measure(t, at, func() int {
				status, response := send(t, "POST", at+fill(path), "application/x-www-form-urlencoded", body)
				require.NotEqual(t, http.StatusInternalServerError, status, "%s: %s", path, response)
				return len(response)
			}).require(t, fmt.Sprintf("the form %s with %s", path, name), size)
		}
	}
}
