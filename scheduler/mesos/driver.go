package mesos

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/internal/libprocess"
	"github.com/perigee-sched/perigee/internal/redirect"
	"github.com/perigee-sched/perigee/internal/retry"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// Driver connects one scheduler to Mesos. Run must be called only once.
type Driver struct {
	o       Options
	log     *slog.Logger
	connect libprocess.Dialer // to masters, over TLS if they speak it
	http    *http.Client      // for requests outside the scheduler API
	names   hostnames

	queue       queue
	offers      offerBook
	maintenance maintenanceCache
	agentFlags  flagCache
	slow        *slowImages
	tickets     loginTickets
	dockerPulls dockerPulls
	unlisted    unlistedTasks
	outbox      *outbox
	subscribes  chan core.Subscribe // capacity 1: at most one is expected
	agentsDue   chan struct{}       // capacity 1
	tasksDue    chan struct{}       // capacity 1
	stats       stats
}

// New returns a driver. Run validates the options.
func New(o Options) *Driver {
	o = o.withDefaults()
	d := &Driver{
		o: o, log: o.Logger,
		connect:    func(ctx context.Context, _, address string) (net.Conn, error) { return o.dial(ctx, address) },
		outbox:     newOutbox(),
		slow:       newSlowImages(),
		agentsDue:  make(chan struct{}, 1),
		tasksDue:   make(chan struct{}, 1),
		subscribes: make(chan core.Subscribe, 1),
	}
	if o.TLS != nil {
		d.connect = o.TLS.Dialer(d.connect, func(_ context.Context, address string) string {
			return d.names.get(address)
		})
	}
	d.http = &http.Client{
		// Its URLs have the scheme http, even if connect uses TLS.
		Transport:     o.Credentials.wrap(&http.Transport{DialContext: d.connect, DisableKeepAlives: true}),
		CheckRedirect: redirect.Never,
	}
	return d
}

func (d *Driver) dial(ctx context.Context, address string) (net.Conn, error) {
	return d.connect(ctx, "tcp", address)
}

// hostnames maps addresses to the host names that masters report, for which their certificates may be issued.
type hostnames struct{ hosts sync.Map }

func (n *hostnames) put(address, host string) { n.hosts.Store(address, host) }

func (n *hostnames) get(address string) string {
	host, _ := n.hosts.Load(address)
	name, _ := host.(string)
	return name
}

// Perform sends calls to Mesos, in the order that the package comment describes. It never blocks. Without
// a subscription, calls are dropped. For each Accept, an Accepted reports the outcome in any case.
func (d *Driver) Perform(calls []core.Call) {
	if slices.ContainsFunc(calls, isListAgents) { // of the operator API
		signal(d.agentsDue)
		calls = slices.DeleteFunc(slices.Clone(calls), isListAgents)
	}
	if slices.ContainsFunc(calls, isListTasks) {
		signal(d.tasksDue)
		calls = slices.DeleteFunc(slices.Clone(calls), isListTasks)
	}
	dropped, subscribe := d.queue.perform(calls)
	for _, c := range dropped {
		d.drop(c, "there is no subscription")
	}
	if subscribe != nil {
		d.subscribes <- *subscribe
	}
}

// Flush waits until all calls performed so far, except queries, have a response or were dropped. If ctx ends first, the
// error reports how many remain.
func (d *Driver) Flush(ctx context.Context) error {
	select {
	case <-d.queue.whenDrained():
		return nil
	case <-ctx.Done():
	}
	queued, inFlight := d.queue.depth()
	return fmt.Errorf("%d calls are not sent and %d are in flight: %w", queued, inFlight, ctx.Err())
}

// drop gives up a call that will not be sent, or whose outcome is unknown.
func (d *Driver) drop(c core.Call, reason string) {
	d.stats.dropped.Add(1)
	switch c := c.(type) {
	case core.Accept:
		d.outbox.put(c.Response(reason))
		d.dockerPulls.failLaunch(c, reason)
	case core.Subscribe:
		d.log.Error("dropping an unexpected SUBSCRIBE")
	}
}

// Run keeps the subscription alive. It returns nil when ctx ends, and a *FatalError if subscribing again
// can never succeed. Other errors are those of invalid options, and of Deliver.
func (d *Driver) Run(ctx context.Context) error {
	if err := d.o.Validate(); err != nil {
		return err
	}
	masters, err := d.newDetector()
	if err != nil {
		return err
	}
	defer masters.close()
	// A request to ZooKeeper may wait for a server. Closing the connection ends it.
	defer context.AfterFunc(ctx, masters.close)()
	g, inner := errgroup.WithContext(ctx)
	g.Go(func() error { return d.outbox.run(inner, d.o.Deliver) })
	g.Go(func() error { return d.subscribeLoop(inner, masters) })
	g.Go(func() error { return d.pullSlowImages(inner) })
	err = g.Wait()
	if ctx.Err() != nil {
		return nil
	}
	if fatal := (*FatalError)(nil); errors.As(err, &fatal) {
		// Deliver was interrupted, but the engine should know why the driver ends.
		return errors.Join(err, d.o.Deliver(ctx, d.outbox.take()...))
	}
	return err
}

// subscribeLoop subscribes whenever there is no subscription.
func (d *Driver) subscribeLoop(ctx context.Context, masters detector) error {
	timeout := d.o.CallTimeout
	for failures := 0; ; failures++ {
		if failures > 0 {
			if err := d.backOff(ctx, failures); err != nil {
				return err
			}
		}
		attempt, start, granted := withRequestTimeout(ctx, timeout), time.Now(), d.stats.subscriptions.Load()
		master, err := masters.detect(attempt)
		if err != nil {
			timeout = d.nextTimeout(timeout, time.Since(start))
			d.log.Warn("no leading mesos master found", "masters", redactMaster(d.o.Master),
				"attempt", failures+1, "error", err)
			continue
		}
		d.queue.expectSubscribe()
		if err := d.outbox.putBlocking(ctx, core.Connecting{}); err != nil {
			return err
		}
		var subscribe core.Subscribe
		select {
		case subscribe = <-d.subscribes:
		case <-ctx.Done():
			return ctx.Err()
		}
		watch := func(ctx context.Context) error { return masters.watch(ctx, master) }
		stable, err := d.serve(attempt, master, watch, subscribe)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if timeout = d.nextTimeout(timeout, time.Since(start)); d.stats.subscriptions.Load() > granted {
			timeout = d.o.CallTimeout
		}
		if stable {
			failures = 0
		}
		d.log.Warn("disconnected from mesos", "master", master, "reason", err)
		d.stats.disconnects.Add(1)
		d.outbox.put(core.Disconnected{Reason: err.Error(), RefusesRoles: errors.As(err, new(roleRefusal))})
		if fatal := (*FatalError)(nil); errors.As(err, &fatal) {
			return err
		}
	}
}

// backOff waits before the nth attempt after a failure, n from 1.
func (d *Driver) backOff(ctx context.Context, n int) error {
	delay := retry.Backoff{Min: d.o.MinBackoff, Max: d.o.MaxBackoff}.Delay(n)
	return retry.Sleep(ctx, delay/2+time.Duration(d.o.Random()*float64(delay/2)))
}
