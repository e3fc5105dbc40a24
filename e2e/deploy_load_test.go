package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api/client"
)

// load simulates users of a web service. They send requests until the load ends, over persistent and
// over new connections, with GET, which HTTP clients retry automatically, and with POST, which they do
// not.
type load struct {
	w    *world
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

// startLoad starts users that send requests until end is called or the test ends.
func (w *world) startLoad(url string) *load {
	ctx, cancel := context.WithCancel(context.Background())
	l := &load{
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

func (l *load) end() {
	l.over()
	l.work.Wait()
}

func (l *load) runUser(ctx context.Context, u loadUser) {
	transport := &http.Transport{DisableKeepAlives: u.fresh}
	defer transport.CloseIdleConnections()
	c := &http.Client{Transport: transport, Timeout: timeout}
	turn := time.NewTicker(requestInterval)
	defer turn.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-turn.C:
			version, err := requestVersion(c, u.method, l.url)
			l.record(u, version, err)
		}
	}
}

// requestVersion sends a request and returns the version in the response, or an error.
func requestVersion(c *http.Client, method, url string) (version string, err error) {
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

func (l *load) record(u loadUser, version string, err error) {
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

// awaitOnly waits for 50 consecutive responses from one version. Every user must get one of them, so that no earlier
// request is still in flight.
func (l *load) awaitOnly(version string) {
	l.w.Helper()
	over := time.After(timeout)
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

// since returns the number of responses by version since an earlier count.
func (l *load) since(before map[string]int) map[string]int {
	now := l.count()
	for version, n := range before {
		if now[version] -= n; now[version] == 0 {
			delete(now, version)
		}
	}
	return now
}

func (l *load) count() map[string]int {
	l.mu.Lock()
	defer l.mu.Unlock()
	count := map[string]int{}
	for version, n := range l.versions {
		count[version] = n
	}
	return count
}

// requireNoErrors ends the load and checks that every response was 200.
func (l *load) requireNoErrors() {
	l.w.Helper()
	l.end()
	if len(l.failures) > 0 {
		l.w.logTimelines()
	}
	require.Empty(l.w, l.failures, "of %d requests these were lost", l.requests)
	l.w.Logf("%d requests, none lost: %v", l.requests, l.versions)
}

// logTimelines logs the history of each task of the test's jobs.
func (w *world) logTimelines() {
	page, err := w.Tasks(w.ctx, client.TaskFilter{Team: w.team, Ended: true, Limit: 1000})
	require.NoError(w, err)
	for _, t := range page.Items {
		full, err := w.Task(w.ctx, t.ID)
		require.NoError(w, err)
		text := fmt.Sprintf("%s deploy %d instance %d", t.ID, t.Deploy, *t.Instance)
		for _, m := range full.Timeline {
			text += fmt.Sprintf("\n    %s %s %s", m.At.Format("15:04:05.000"), m.State, m.Message)
		}
		w.Log(text)
	}
}
