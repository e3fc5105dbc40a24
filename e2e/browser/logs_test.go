package browser

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/e2e"
	"github.com/perigee-sched/perigee/e2e/chromium"
	"github.com/perigee-sched/perigee/internal/testsupport/testenv"
)

// logProxy is a proxy in front of a scheduler that tracks log streams and can cut them.
type logProxy struct {
	url  string
	mu   sync.Mutex
	open map[int]context.CancelFunc
	made int
}

func newLogProxy(t *testing.T, to string) *logProxy {
	t.Helper()
	target, err := url.Parse(to)
	require.NoError(t, err)
	w := &logProxy{open: map[int]context.CancelFunc{}}
	proxy := &httputil.ReverseProxy{
		FlushInterval: -1, Rewrite: func(p *httputil.ProxyRequest) { p.SetURL(target); p.Out.Host = p.In.Host },
	}
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/log") {
			ctx, cancel := context.WithCancel(r.Context())
			w.mu.Lock()
			w.made++
			n := w.made
			w.open[n] = cancel
			w.mu.Unlock()
			defer func() {
				cancel()
				w.mu.Lock()
				defer w.mu.Unlock()
				delete(w.open, n)
			}()
			r = r.WithContext(ctx)
		}
		proxy.ServeHTTP(rw, r)
	}))
	t.Cleanup(func() { w.cut(); server.CloseClientConnections(); server.Close() })
	w.url = server.URL
	return w
}

func (w *logProxy) cut() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, cancel := range w.open {
		cancel()
	}
}

func (w *logProxy) streams() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.open)
}

const lineInSight = `(() => { const log = document.getElementById('log'), top = log.getBoundingClientRect().top;
	return [...log.querySelectorAll('.row')].find((row) => row.getBoundingClientRect().top >= top).textContent.match(/line \d+/)[0]; })()`

const linesRead = `(parseInt(document.getElementById('log-state').textContent.replace(',', '')) || 0)`

// A user scrolls back in a growing log. Neither a lost connection nor a switch of tabs moves the lines, and in the end
// each line appears once.
func TestUI_LogsResumeInPlace(t *testing.T) {
	testenv.Program(t, "curl")
	w := e2e.Begin(t)
	job := w.JobName("count")
	w.Must("deploy", w.JobFile("count", `
job: JOB
kind: service
command: seq -f "line %g" 900; for part in 1 2 3 4; do curl -s "WITNESS/gate?name=$part"; seq -f "line %g" $${part}001 $${part}250; done; exec sleep 1000
resources: {cpus: 0.05, memory: 16MiB}
`))
	wire := newLogProxy(t, w.URL)
	b := chromium.NewTab(t, wire.url)
	b.Open("/ui/jobs/" + job + "/logs")
	b.AwaitTrue(`document.querySelectorAll('#log .row').length > 40`)
	b.Do("stop following", chromedp.Click("#log-follow"))
	chromium.Value[any](b, `document.getElementById('log').scrollTop = 3003`)
	b.AwaitTrue(lineInSight + `.startsWith('line 16')`)
	seen := chromium.Value[string](b, lineInSight)
	for chunk := 1; chunk <= 3; chunk++ {
		wire.cut()
		w.Witness.Open(strconv.Itoa(chunk))
		b.AwaitTrue(fmt.Sprintf("%s === %d", linesRead, 900+250*chunk))
		require.Equal(t, seen, chromium.Value[string](b, lineInSight))
	}
	show := func(hidden bool) {
		chromium.Value[any](b,
			fmt.Sprintf(`Object.defineProperty(document, 'hidden', {value: %t, configurable: true}); document.dispatchEvent(new Event('visibilitychange'))`, hidden))
	}
	show(true)
	require.Eventually(t, func() bool { return wire.streams() == 0 }, e2e.Timeout, 10*time.Millisecond,
		"a tab out of sight holds no connection")
	w.Witness.Open("4")
	show(false)
	b.AwaitText("1,900 lines")
	require.Equal(t, seen, chromium.Value[string](b, lineInSight))
	chromium.Value[any](b, `document.getElementById('log-wrap').click()`)
	b.AwaitTrue(`document.getElementById('log').classList.contains('wrap')`)
	require.Equal(t, seen, chromium.Value[string](b, lineInSight))
}

// With HTTP/1.1, a browser has six connections to a server for all its windows. When four others hold one, a window
// connects in turns, and continues without a gap.
func TestUI_WindowsShareConnections(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("talk")
	w.Must("deploy", w.JobFile("talk", "job: JOB\nkind: service\ncommand: while sleep 0.5; do echo word; done\n"+
		"resources: {cpus: 0.05, memory: 16MiB}\n"))
	wire := newLogProxy(t, w.URL)
	b := chromium.NewTab(t, wire.url)
	b.Open("/ui/nothing")
	chromium.Value[any](b,
		`[0, 1, 2, 3].forEach((i) => localStorage.setItem('perigee-connection-' + i, 'another ' + (Date.now() + 1e9)))`)
	b.Open("/ui/jobs/" + job + "/logs")
	for range 2 {
		b.AwaitTrue(linesRead + " > 0")
		before := chromium.Value[int](b, linesRead)
		require.Eventually(t, func() bool { return wire.streams() == 0 }, e2e.Timeout, 10*time.Millisecond,
			"the turn ends")
		b.AwaitTrue(fmt.Sprintf("%s > %d", linesRead, before))
	}
}

// A link to a time in a log means the same instant in every time zone. Older links use the viewer's zone.
func TestUI_LinksUseAbsoluteTimes(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("clock")
	w.Must("deploy",
		w.JobFile("clock",
			"job: JOB\nkind: service\ncommand: echo tick; exec sleep 1000\nresources: {cpus: 0.05, memory: 16MiB}\n"))
	b := chromium.NewTab(t, w.URL)
	in := func(zone string) {
		t.Helper()
		b.Do("travel to "+zone, chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
			_, err := cdp.Call(ctx, t, emulation.SetTimezoneOverride,
				emulation.SetTimezoneOverrideParams{TimezoneID: zone})
			return err
		}))
	}
	in("Asia/Tokyo")
	b.Open("/ui/jobs/" + job + "/logs")
	chromium.Value[any](b,
		`(() => { const from = document.querySelector('[name=from]'); from.value = '2026-12-01T09:30:00'; from.dispatchEvent(new Event('change', {bubbles: true})); })()`)
	b.AwaitTrue(`location.search === '?from=2026-12-01T00%3A30%3A00Z'`)
	b.AwaitText("tick")
	in("America/New_York")
	b.Do("open the link", chromedp.Reload())
	b.AwaitTrue(`document.querySelector('[name=from]').value.startsWith('2026-11-30T19:30')`)
	b.Open("/ui/jobs/" + job + "/logs?from=2026-12-01T09:30")
	b.AwaitTrue(`location.search === '?from=2026-12-01T14%3A30%3A00Z'`)

	b.Open("/ui/history")
	chromium.Value[any](b,
		`(() => { const to = document.querySelector('main [name=to]'); to.value = '2026-11-30T19:30'; to.dispatchEvent(new Event('change', {bubbles: true})); })()`)
	b.AwaitTrue(`location.search === '?to=2026-12-01T00%3A30%3A00Z'`)
	b.AwaitTrue(`document.querySelector('main [name=to]')?.value.startsWith('2026-11-30T19:30')`)
	b.AwaitText("No finished task matches.")
}

// An empty log explains why it is empty.
func TestUI_ExplainsEmptyLog(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("quiet")
	w.Must("deploy",
		w.JobFile("quiet", "job: JOB\nkind: batch\ncommand: 'true'\nresources: {cpus: 0.05, memory: 16MiB}\n"))
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + job + "/logs")
	b.AwaitText("No run has started yet.")
	w.Must("run", job)
	b.AwaitText("The last task has ended, and wrote nothing.")
	w.Must("deploy",
		w.JobFile("quiet", "job: JOB\nkind: batch\ncommand: echo hush\nresources: {cpus: 0.05, memory: 16MiB}\n"))
	w.Must("run", job)
	b.AwaitText("hush")
	b.Open("/ui/jobs/" + job + "/logs?grep=loud")
	b.AwaitText("The filters hide all lines")
	b.Open("/ui/jobs/" + job + "/logs?instance=7")
	b.AwaitText("no such instance or run")

	b.Do("turn scripts off", chromedp.Func(func(ctx context.Context, t *chromedp.Target) error {
		_, err := cdp.Call(ctx, t, emulation.SetScriptExecutionDisabled,
			emulation.SetScriptExecutionDisabledParams{Value: true})
		return err
	}))
	b.Open("/ui/jobs/" + job + "/logs")
	b.Do("wait for the plain page", chromedp.WaitVisible("#log .row"))
}

func TestUI_LogForgivesFiltersAndAdmitsItsLimit(t *testing.T) {
	w := e2e.Begin(t)
	job := w.JobName("count")
	w.Must("deploy", w.JobFile("count", "job: JOB\nkind: service\ncommand: seq 2100; sleep 600\n"+
		"resources: {cpus: 0.05, memory: 16MiB}\n"))
	b := chromium.NewTab(t, w.URL)
	b.Open("/ui/jobs/" + job + "/logs?instance=0,+2")
	b.AwaitText("For earlier ones, choose a time")
	b.Open("/ui/jobs/" + job + "/logs?instance=first")
	b.AwaitTrue(`document.querySelector('[name=instance] + .filter-error') !== null`)
}
