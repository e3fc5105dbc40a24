package daemon_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/cli"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/daemon"
	"github.com/perigee-sched/perigee/scheduler/store/backup/contents"
	"github.com/perigee-sched/perigee/scheduler/store/restore"
)

func withMarathonAPI(o *daemon.Options) { o.Config.Marathon.Enabled = true }

// runCLI runs the command line against this scheduler, and returns its exit status and standard error.
func (p *process) runCLI(ctx context.Context, args ...string) (int, string) {
	var stderr logRecorder
	status := cli.Run(ctx, append([]string{"--api", p.Base()}, args...), cli.Streams{
		In: strings.NewReader(""), Out: io.Discard, Err: &stderr, Environ: []string{"HOME=" + p.TempDir()},
	})
	return status, stderr.text.String()
}

// warningsOf runs a command that must succeed.
func (p *process) warningsOf(args ...string) string {
	p.Helper()
	status, stderr := p.runCLI(p.Context(), args...)
	require.Zero(p, status, stderr)
	return stderr
}

// bodyAt makes a plain request, as a router or a browser does.
func (p *process) bodyAt(path string) string {
	p.Helper()
	resp, err := http.Get(p.Base() + path)
	require.NoError(p, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(p, err)
	return string(body)
}

// startRouter keeps a file of all endpoints up to date, and returns a function that looks for a text in it.
func (p *process) startRouter() (has func(string) bool) {
	file := filepath.Join(p.TempDir(), "upstreams")
	var running sync.WaitGroup
	running.Go(func() {
		p.runCLI(p.Context(), "endpoint", "list", "web/*/*", "--watch", "--template", "nginx", "--file", file)
	})
	p.Cleanup(running.Wait)
	return func(text string) bool {
		content, _ := os.ReadFile(file) // it may not exist yet
		return strings.Contains(string(content), text)
	}
}

func (p *process) putShop(port, update string) {
	p.Helper()
	spec, err := api.DecodeSpec([]byte(
		`{"job":"web/prod/shop","ports":{"http":{"host":` + port + `}},"update":` + update + `,` + forEver + `2}`))
	require.NoError(p, err)
	_, err = p.PutJob(p.Context(), spec, client.PutOptions{})
	require.NoError(p, err)
}

// The link drops packets, which ZooKeeper's client notices last. The router and the deploy know no other scheduler.
func TestCutOffStandby_KeepsNobodyOnOldState(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	const name = "shop.prod.web.perigee."
	ctx, cancel := context.WithTimeout(t.Context(), bubble.Timeout)
	defer cancel()
	s := beginGroupWithTaskTime(t, 1, 0)
	leader := s.all[0]
	standby, nameserver := s.startWithDNS(withShortSession, withMarathonAPI)
	leader.putShop("31501", "{}")
	leader.ready("web/prod/shop", 2)
	routerHas := standby.startRouter()
	s.eventually("the router has the service", func() bool { return routerHas(":31501") })
	leader.putShop("31502", `{"strategy":"canary","steps":[{"instances":1,"manual":true}]}`)
	s.eventually("the router has the canary", func() bool { return routerHas(":31502") })
	events, err := standby.Events(ctx, client.EventFilter{Type: "deploy.succeeded"})
	require.NoError(t, err)
	defer events.Close()

	var cutAt time.Time
	var last *api.Deploy
	for last, err = range standby.FollowDeploy(ctx, "web/prod/shop", 2) {
		require.NoError(t, err, "the deploy's end never arrives")
		if cutAt.IsZero() && last.Rollout != nil && strings.Contains(last.Rollout.Waits, "promot") {
			cutAt = time.Now()
			standby.proxy.DropResponses(true)
			leader.warningsOf("promote", "web/prod/shop")
		}
	}
	require.EqualValues(t, "succeeded", last.State)
	s.eventually("the router has no stopped instance", func() bool { return !routerHas(":31501") })
	t.Logf("from the cut to a current router: %s", time.Since(cutAt))
	require.Less(t, time.Since(cutAt), shortSession+5*time.Second)
	_, err = events.Next(ctx)
	require.NoError(t, err)

	requireNoOldState := func() {
		t.Helper()
		answer, err := dns.Exchange(new(dns.Msg).SetQuestion(name, dns.TypeA), nameserver)
		require.NoError(t, err)
		require.Equal(t, dns.RcodeServerFailure, answer.Rcode)
		require.Error(t, standby.Ready(ctx))
		require.Equal(t, "503", standby.marathonApps(""))
		s.eventually("plain reads are current", func() bool {
			feed := standby.bodyAt("/v1/jobs/web/prod/shop/endpoints")
			return strings.Contains(feed, "31502") && !strings.Contains(feed, "31501")
		})
		require.NotContains(t, standby.bodyAt("/ui"), "No scheduler leads")
	}
	requireNoOldState()
	standby.proxy.Cut(true)
	s.eventually("its session has expired", func() bool {
		return standby.status().Leader == "" && len(leader.status().Schedulers) == 1
	})
	requireNoOldState()
	require.NotEmpty(t, s.awaitSchedulers(leader, 2)[1].NotWritable, "the leader lists it with a note")

	standby.proxy.DropResponses(false)
	standby.proxy.Restore()
	s.eventually("it serves again", func() bool { return standby.Ready(ctx) == nil && resolves(t, nameserver, name) })
}

// The runbook "ZooKeeper has lost its data", begun at a standby that was cut off earlier.
func TestLostZooKeeper_RunbookSavesTheNewestState(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	s := beginGroupWithTaskTime(t, 0, 0)
	leader := s.start(withShortSession)
	standby, nameserver := s.startWithDNS(withShortSession, withMarathonAPI)
	standby.deployService("web/prod/old", "1")
	require.Empty(t, standby.warningsOf("status", "web/prod/old"))
	standby.proxy.Cut(true)
	leader.deployService("web/prod/new", "1")
	tasks := leader.liveTaskIDs("web/prod/new")
	leader.proxy.Cut(true)
	for _, p := range s.all {
		s.eventually("pages warn", func() bool {
			return p.status().Leader == "" && strings.Contains(p.bodyAt("/ui/jobs/web/prod/old"), "finds no leader")
		})
	}
	s.eventually("routing continues", func() bool {
		return resolves(t, nameserver, "old.prod.web.perigee.") && standby.marathonApps("") != "503"
	})
	require.Regexp(t, `^warning: .*its state of \w+s ago.*\n$`, standby.warningsOf("status", "web/prod/new"))

	newest := slices.MaxFunc(s.awaitSchedulers(standby, 2), func(a, b api.Scheduler) int {
		return int(a.Index) - int(b.Index)
	})
	require.Equal(t, leader.Base(), newest.Address)
	file := filepath.Join(t.TempDir(), "now.backup")
	require.Contains(t, standby.warningsOf("state", "backup", file+".old"), "--api "+leader.Base())
	require.NotContains(t, leader.warningsOf("state", "backup", file), "is ahead")

	for _, p := range s.all {
		require.NoError(t, p.end())
	}
	s.chroot = zooKeeper.Chroot(t) // an empty one
	saved, err := os.Open(file)
	require.NoError(t, err)
	defer saved.Close()
	state, header, _, err := contents.Read(saved)
	require.NoError(t, err)
	_, err = restore.Run(t.Context(), restoreOptions(s, state, header))
	require.NoError(t, err)
	restored := s.start()
	restored.ready("web/prod/new", 1)
	require.Equal(t, tasks, restored.liveTaskIDs("web/prod/new"))
}

// The leader's API accepts connections, but never responds.
func TestSilentLeader_BlocksNoPage(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		frozen := bubble.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
		}))
		t.Cleanup(frozen.Close)
		s := beginGroupWithTaskTime(t, 1, 0)
		s.all[0].deployService("web/prod/shop", "1")
		require.NoError(t, s.all[0].end())
		require.NoError(t, s.storage.Elect(t.Context(), frozen.URL))
		standby := s.start()

		for _, limit := range []time.Duration{6 * time.Second, time.Second} {
			began := time.Now()
			require.Contains(t, standby.bodyAt("/ui/jobs/web/prod/shop"), `data-part="instances"`)
			_, err := standby.Job(t.Context(), "web/prod/shop")
			require.NoError(t, err)
			require.Less(t, time.Since(began), limit)
			bubble.Advance(time.Second)
		}
	})
}

// awaitLine reads a stream up to a line with a prefix.
func awaitLine(t *testing.T, stream *bufio.Scanner, prefix string) {
	t.Helper()
	for stream.Scan() {
		if strings.HasPrefix(stream.Text(), prefix) {
			return
		}
	}
	require.Failf(t, "the stream has ended", "without %q: %v", prefix, stream.Err())
}

func TestOpenStreams_ReportAPeriodWithoutALeader(t *testing.T) {
	t.Parallel()
	bubble.RealTime(t, "ZooKeeper")
	ctx, cancel := context.WithTimeout(t.Context(), bubble.Timeout)
	defer cancel()
	p := beginGroupWithTaskTime(t, 0, 0).start(withShortSession)
	p.deployService("web/prod/shop", "1")
	open := func(path string) *bufio.Scanner {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, p.Base()+path, nil)
		require.NoError(t, err)
		resp, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		t.Cleanup(func() { resp.Body.Close() })
		return bufio.NewScanner(resp.Body)
	}
	streams := []*bufio.Scanner{
		open("/v1/events"), open("/v1/endpoints/watch"), open("/v1/jobs/web/prod/shop/endpoints/watch"),
	}
	log := open("/v1/jobs/web/prod/shop/log?follow=true")
	p.proxy.Cut(true)
	awaitNote(t, log, "the scheduler finds no leader")
	for _, stream := range streams {
		awaitLine(t, stream, ": stale ")
	}
	p.proxy.Restore()
	for _, stream := range streams {
		awaitLine(t, stream, ": current")
	}
	awaitNote(t, log, "a scheduler leads again")
}

// awaitNote reads a job's log up to a note with a prefix.
func awaitNote(t *testing.T, log *bufio.Scanner, prefix string) {
	t.Helper()
	for log.Scan() {
		if strings.Contains(log.Text(), `"note":"`+prefix) {
			return
		}
	}
	require.Failf(t, "the log has ended", "without %q: %v", prefix, log.Err())
}
