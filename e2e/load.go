package e2e

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
)

// Load simulates users of a web service. They send requests until the load ends, over persistent and
// over new connections, with GET, which HTTP clients retry automatically, and with POST, which they do
// not.
type Load struct {
	w    *World
	url  string
	over context.CancelFunc
	work sync.WaitGroup

	mu       sync.Mutex
	requests int
	failures []string
	versions map[string]int    // number of responses by version
	streak   int               // consecutive responses from the last version
	inStreak map[loadUser]bool // users that got one of them
	last     string
	changed  chan struct{}
}

// loadUser sends one request at a time.
type loadUser struct {
	method string
	fresh  bool // opens a new connection for each request
}

var loadUsers = []loadUser{
	{http.MethodGet, false}, {http.MethodGet, true}, {http.MethodPost, false}, {http.MethodPost, true},
}

// requestInterval is the interval for each of four users, which makes 100 requests per second.
const requestInterval = 40 * time.Millisecond

// StartLoad starts users that send requests until end is called or the test ends.
func (w *World) StartLoad(url string) *Load {
	ctx, cancel := context.WithCancel(context.Background())
	l := &Load{
		w:        w,
		url:      url,
		over:     cancel,
		versions: map[string]int{},
		inStreak: map[loadUser]bool{},
		changed:  make(chan struct{}),
	}
	for _, u := range loadUsers {
		l.work.Go(func() { l.runUser(ctx, u) })
	}
	w.Cleanup(l.end)
	return l
}

func (l *Load) end() {
	l.over()
	l.work.Wait()
}

func (l *Load) runUser(ctx context.Context, u loadUser) {
	transport := &http.Transport{DisableKeepAlives: u.fresh}
	defer transport.CloseIdleConnections()
	c := &http.Client{Transport: transport, Timeout: Timeout}
	turn := time.NewTicker(requestInterval)
	defer turn.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-turn.C:
			version, err := RequestVersion(c, u.method, l.url)
			l.record(u, version, err)
		}
	}
}

// RequestVersion sends a request and returns the version in the response, or an error.
func RequestVersion(c *http.Client, method, url string) (version string, err error) {
	// Not with the load's context: a started request must complete.
	req, err := http.NewRequest(method, url+"/", strings.NewReader(strings.Repeat("x", 100)))
	if err != nil {
		return "", err
	}
	resp, err := c.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s %s: %s: %s", method, url, resp.Status, body)
	}
	return strings.TrimSpace(string(body)), err
}

func (l *Load) record(u loadUser, version string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.requests++
	if err != nil {
		l.failures = append(l.failures, err.Error())
		version = ""
	} else {
		l.versions[version]++
	}
	l.streak++
	if version != l.last {
		l.streak, l.last = 1, version
		clear(l.inStreak)
	}
	l.inStreak[u] = true
	close(l.changed)
	l.changed = make(chan struct{})
}

// AwaitOnly waits for 50 consecutive responses from one version. Every user must get one of them, so that no earlier
// request is still in flight.
func (l *Load) AwaitOnly(version string) {
	l.w.Helper()
	over := time.After(Timeout)
	for {
		l.mu.Lock()
		there, changed, output := l.last == version && l.streak >= 50 && len(l.inStreak) == len(loadUsers), l.changed,
			fmt.Sprint(l.versions, l.failures)
		l.mu.Unlock()
		if there {
			return
		}
		select {
		case <-changed:
		case <-over:
			require.FailNow(l.w, "not all answers come from "+version, "answers: %s", output)
		}
	}
}

// Since returns the number of responses by version since an earlier count.
func (l *Load) Since(before map[string]int) map[string]int {
	now := l.Count()
	for version, n := range before {
		if now[version] -= n; now[version] == 0 {
			delete(now, version)
		}
	}
	return now
}

func (l *Load) Count() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	count := map[string]int{}
	maps.Copy(count, l.versions)
	return count
}

// RequireNoErrors ends the load and checks that every response was 200.
func (l *Load) RequireNoErrors() {
	l.w.Helper()
	l.end()
	if len(l.failures) > 0 {
		l.w.logTimelines()
	}
	require.Empty(l.w, l.failures, "of %d requests these were lost", l.requests)
	l.w.Logf("%d requests, none lost: %v", l.requests, l.versions)
}

// logTimelines logs the history of each task of the test's jobs.
func (w *World) logTimelines() {
	page, err := w.Tasks(w.Ctx, client.TaskFilter{Team: w.Team, Ended: true, Limit: 1000})
	require.NoError(w, err)
	for _, t := range page.Items {
		full, err := w.Task(w.Ctx, t.ID)
		require.NoError(w, err)
		text := fmt.Sprintf("%s deploy %d instance %d", t.ID, t.Deploy, *t.Instance)
		for _, m := range full.Timeline {
			text += fmt.Sprintf("\n    %s %s %s", m.At.Format("15:04:05.000"), m.State, m.Message)
		}
		w.Log(text)
	}
}

// AwaitSome waits for a response from a version.
func (l *Load) AwaitSome(version string) {
	l.w.Helper()
	before := l.Count()
	require.Eventually(l.w, func() bool { return l.Since(before)[version] > 0 }, Timeout, requestInterval, "%s answers",
		version)
}

// AwaitNone waits until a version has none of 50 responses.
func (l *Load) AwaitNone(version string) {
	l.w.Helper()
	before := l.Count()
	require.Eventually(l.w, func() bool {
		since, all := l.Since(before), 0
		for _, n := range since {
			all += n
		}
		if since[version] > 0 {
			before = l.Count()
		}
		return since[version] == 0 && all >= 50
	}, Timeout, requestInterval, "%s gets no more requests", version)
}
