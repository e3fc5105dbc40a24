package daemon

import (
	"context"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/discovery/serverset"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper"
)

// announcers returns the component that announces ready instances in ZooKeeper.
func (p *process) announcers() []Component {
	c := p.Config.Announce
	a, err := serverset.New(serverset.Options{
		Scheduler: announcerEngine{p.engine}, ZooKeeper: c.ZooKeeper, Credentials: c.Credentials, Path: c.Path,
		TLS: zookeeper.TLS(c.TLS), TLSServers: strict.Split(c.TLSServers),
		Reserved: p.reservedZooKeeperURLs(), Log: p.Log.With("part", "announcements"),
	})
	if err != nil {
		return []Component{{"announcements", func(context.Context) error { return err }}}
	}
	p.announcer = a
	p.api.Announcements = a
	p.api.Metrics.MustRegister(announcementMetrics(a)...)
	return []Component{{"announcements", a.Run}}
}

// reservedZooKeeperURLs returns the ZooKeeper URLs whose paths announcements must not use.
func (p *process) reservedZooKeeperURLs() []string {
	var all []string
	for _, url := range []string{p.Config.Journal.URL, p.Config.Mesos.Master} {
		if strings.HasPrefix(url, "zk://") {
			all = append(all, url)
		}
	}
	return all
}

func announcementMetrics(a *serverset.Announcer) []prometheus.Collector {
	latency := histogram("perigee_announce_seconds",
		"Time from a change of the serving instances to ZooKeeper's response, including outages.", .001, 2, 20)
	a.Stats.OnAnnounced = func(d time.Duration) { latency.Observe(d.Seconds()) }
	return []prometheus.Collector{
		latency,
		gauge("perigee_announced_endpoints", "Instances that are in ServerSets.", func() float64 {
			return float64(a.Gauges().Announced)
		}),
		gauge("perigee_announce_waiting_changes", "Instances that are to be added to ServerSets, or removed from them.",
			func() float64 { return float64(a.Gauges().Waiting) }),
		gauge("perigee_announce_away", "ZooKeeper ensembles that instances cannot be announced in.", func() float64 {
			return float64(a.Gauges().Unavailable)
		}),
		counter("perigee_announce_failures_total",
			"Times that a ServerSet could not be written, or its ZooKeeper not be reached.", a.Stats.Failures),
	}
}

// announcerEngine adapts the engine for announcers.
type announcerEngine struct{ engine *engine.Engine }

func (a announcerEngine) LeaderContext(ctx context.Context) (context.Context, context.CancelFunc, uint64, error) {
	runCtx, cancel, v, err := a.engine.CoreContext(ctx)
	if err != nil {
		return nil, nil, 0, err
	}
	return runCtx, cancel, v.Epoch, nil
}

func (a announcerEngine) Leads() bool { return a.engine.Leads() }

func (a announcerEngine) View() serverset.View { return a.engine.View() }

func (a announcerEngine) Announced(ctx context.Context, tasks []string, deploys map[string]uint32) error {
	return a.engine.Deliver(ctx, core.Announced{Tasks: tasks, Deploys: deploys})
}

func (a announcerEngine) Changes() serverset.Changes { return a.engine.JobChanges() }
