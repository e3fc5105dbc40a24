package fault

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/e2e/program"
	"github.com/perigee-sched/perigee/scheduler/store/zookeeper/zktest"
)

// world has three schedulers, the systems that they use, users and consumers.
type world struct {
	*testing.T // of the current fault
	whole      *testing.T
	zookeeper  []*zktest.Server
	mesos      *cluster
	schedulers []*scheduler
	journal    *journalReader // nil if the journal is not in ZooKeeper
	effects    effects
	responses  *responses
	load       *load
	consumers  []*consumer
	stopWrites func() // stops the users
	image      string // of some jobs, "" if the cluster runs no images

	disconnections []disconnection
}

// Jobs of a world.
const (
	web     = "web/test/web"     // a service that is deployed
	elastic = "web/test/elastic" // a service that is scaled all the time, in an image if possible
	sums    = "web/test/sums"    // a batch job that users run all the time, in an image if possible
	tick    = "web/test/tick"    // a cron that fires every other second
	gated   = "web/test/gated"   // a batch job whose runs wait for a file
	lone    = "web/test/lone"    // a service whose task is replaced when its agent is unreachable
	idle    = "web/test/idle"    // a job that is only edited
)

const tickEvery = 2 * time.Second

// newWorld returns a world with three schedulers whose journal is in ZooKeeper.
func newWorld(t *testing.T, zookeeper []*zktest.Server, chroot string) *world {
	t.Helper()
	w := newStoppedWorld(t, zookeeper, chroot)
	w.begin()
	return w
}

// newStoppedWorld is like newWorld, but leaves it to the caller to call begin.
func newStoppedWorld(t *testing.T, zookeeper []*zktest.Server, chroot string) *world {
	t.Helper()
	w := &world{T: t, whole: t, zookeeper: zookeeper, mesos: startCluster(t)}
	w.journal = newJournalReader(t, zktest.Addresses(w.zookeeper), credentials, chroot)
	for i := range 3 {
		w.schedulers = append(w.schedulers,
			newScheduler(t, schedulerOptions{name: fmt.Sprintf("%s-scheduler-%d", t.Name(), i+1), cluster: "north",
				zookeepers: zktest.Addresses(w.zookeeper), chroot: chroot, credentials: credentials,
				master: w.mesos.master}))
	}
	return w
}

// begin starts the schedulers and waits until the users' jobs run.
func (w *world) begin() {
	w.Helper()
	w.responses = &responses{at: map[string]time.Time{}}
	w.effects = effects(filepath.Join(effectsDir(), program.UniqueName(w.Name())))
	require.NoError(w, os.MkdirAll(effectsDir(), 0o755))
	require.NoError(w, os.WriteFile(string(w.effects), nil, 0o666))
	require.NoError(w, os.Chmod(string(w.effects), 0o666)) // tasks run as other users
	for _, s := range w.schedulers {
		s.start()
	}
	w.awaitLeader(nil)
	w.startConsumers()
	w.pushImage()
	w.deployAll()
	w.startWrites()
}

// startConsumers starts the consumers: one for each scheduler, and one that switches between them.
func (w *world) startConsumers() {
	for _, s := range w.schedulers {
		w.consumers = append(w.consumers, &consumer{name: "through " + s.name, schedulers: []*scheduler{s}})
	}
	w.consumers = append(w.consumers, &consumer{name: "roaming", schedulers: w.schedulers})
	ctx, stop := context.WithCancel(context.Background())
	var running, begun sync.WaitGroup
	for _, c := range w.consumers {
		begun.Add(1)
		running.Go(func() { c.run(ctx, sync.OnceFunc(begun.Done)) })
	}
	w.Cleanup(func() {
		stop()
		running.Wait()
	})
	begun.Wait()
}

func (w *world) deployAll() {
	w.Helper()
	for _, spec := range []*api.Spec{
		w.inImage(w.service(elastic, 1, "0")),
		w.service(web, 3, "0"),
		w.lone(),
		w.inImage(&api.Spec{Job: sums, Kind: api.KindBatch, Command: w.effects.appendCommand(),
			Resources: small(), Retries: 5,
			Parameters: map[string]api.Parameter{"key": {}}}),
		{Job: gated, Kind: api.KindBatch, Retries: 1,
			Command:   w.effects.appendCommand() + `; until test -e "$PARAM_GATE"; do sleep 0.05; done`,
			Resources: small(), Parameters: map[string]api.Parameter{"gate": {}}},
		{Job: idle, Kind: api.KindBatch, Command: "true", Resources: small()},
		{Job: tick, Kind: api.KindCron, Command: w.effects.appendCommand(), Resources: small(), Retries: 5,
			Schedule: &api.Schedule{
				Cron:      fmt.Sprintf("@every %v", tickEvery),
				Overlap:   api.OverlapAllow,
				Missed:    api.MissedAll,
				MaxRuns:   100,
				MaxMissed: 100,
			}},
	} {
		w.put(spec)
	}
	w.awaitReady(web, 3)
}

// service returns a service whose deploys differ by version.
func (w *world) service(job string, instances int, version string) *api.Spec {
	after := api.Duration(300 * time.Millisecond)
	return &api.Spec{Job: job, Ready: &api.Ready{After: &after}, Kind: api.KindService, Instances: &instances,
		Resources: small(),
		Command:   w.effects.appendCommand() + "; exec sleep 1000000 # " + version}
}

// lone returns a service whose tasks are replaced soon after their agent becomes unreachable.
func (w *world) lone() *api.Spec {
	spec := w.service(lone, 1, "0")
	spec.Unreachable = &api.Unreachable{ReplaceAfter: api.Duration(500 * time.Millisecond)}
	return spec
}

func small() api.Resources { return api.Resources{CPUs: 0.05, Memory: 16 << 20} }

// startWrites starts the users. stopWrites stops them.
func (w *world) startWrites() {
	if w.load == nil {
		w.load = &load{
			schedulers: w.schedulers,
			responses:  w.responses,
			runs:       sums,
			scaled:     elastic,
			pace:       250 * time.Millisecond,
			started:    map[string]string{},
		}
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		w.load.run(ctx)
	}()
	w.stopWrites = sync.OnceFunc(func() {
		stop()
		<-done
	})
	w.whole.Cleanup(w.stopWrites)
}

// leader returns the scheduler that is subscribed to Mesos and reports that it leads.
func (w *world) leader() *scheduler {
	w.Helper()
	var leader *scheduler
	eventually(w.T, "a scheduler leads", func() (err error) {
		if leader, err = w.subscribed(); err != nil {
			return err
		}
		ctx, cancel := requestContext()
		defer cancel()
		status, err := leader.Scheduler(ctx)
		if err == nil && status.Role != api.RoleLeader {
			err = fmt.Errorf("%s is subscribed, and takes itself for a %s", leader.name, status.Role)
		}
		return err
	})
	return leader
}

func (w *world) subscribed() (*scheduler, error) {
	url, err := w.mesos.subscriber()
	if err != nil {
		return nil, err
	}
	for _, s := range w.schedulers {
		if s.url == url {
			return s, nil
		}
	}
	return nil, fmt.Errorf("no scheduler is subscribed, but %q", url)
}

// awaitLeader waits until a scheduler other than old leads, and returns it.
func (w *world) awaitLeader(old *scheduler) *scheduler {
	w.Helper()
	var leader *scheduler
	eventually(w.T, "another scheduler leads", func() (err error) {
		leader, err = w.subscribed()
		if err == nil && leader == old {
			err = fmt.Errorf("%s still leads", old.name)
		}
		return err
	})
	return leader
}

func (w *world) others(s *scheduler) []*scheduler {
	var others []*scheduler
	for _, o := range w.schedulers {
		if o != s {
			others = append(others, o)
		}
	}
	return others
}

// anyScheduler calls query for each scheduler until one succeeds.
func (w *world) anyScheduler(query func(ctx context.Context, s *scheduler) error) error {
	var errs []error
	for _, s := range w.schedulers {
		ctx, cancel := requestContext()
		err := query(ctx, s)
		cancel()
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", s.name, err))
	}
	return errors.Join(errs...)
}

// put writes a job, and retries until it gets a response.
func (w *world) put(spec *api.Spec) *api.Written {
	w.Helper()
	var written *api.Written
	key := fmt.Sprintf("put-%d", time.Now().UnixNano())
	eventually(w.T, "the job "+spec.Job+" is written", func() error {
		return w.anyScheduler(func(ctx context.Context, s *scheduler) (err error) {
			written, err = s.PutJob(ctx, spec,
				client.PutOptions{WriteOptions: client.WriteOptions{IdempotencyKey: key}})
			if p := problemOf(err); p != nil && p.Status < 500 {
				err = violation{err} // a retry would get the same response
			}
			return err
		})
	})
	w.responses.record(key)
	return written
}

func (w *world) awaitReady(job string, n int) {
	w.Helper()
	eventually(w.T, job+" is ready", func() error {
		return w.anyScheduler(func(ctx context.Context, s *scheduler) error {
			j, err := s.Job(ctx, job)
			if err != nil {
				return err
			}
			if c := j.Tasks; c.Ready != n || c.Running != n || c.Pending+c.Starting+c.Stopping+c.Unreachable != 0 {
				return fmt.Errorf("%s has %+v", job, c)
			}
			return nil
		})
	})
}

func (w *world) awaitDeployed(job string, number uint32) {
	w.Helper()
	eventually(w.T, fmt.Sprintf("deploy %d of %s succeeds", number, job), func() error {
		return w.anyScheduler(func(ctx context.Context, s *scheduler) error {
			d, err := s.Deploy(ctx, job, number)
			if err == nil && d.State != "succeeded" {
				err = fmt.Errorf("deploy %d is %s: %s", number, d.State, d.Reason)
			}
			return err
		})
	})
}

// problemOf returns the API's problem in an error, or nil.
func problemOf(err error) *api.Problem {
	if p, ok := errors.AsType[*api.Problem](err); ok {
		return p
	}
	return nil
}
