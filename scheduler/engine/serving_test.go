package engine_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/placement"
	"github.com/perigee-sched/perigee/scheduler/engine"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// servingCache caches the serving tasks of each job, and updates only jobs reported as changed.
type servingCache struct {
	w       *world
	changes *engine.JobChanges
	by      map[string][]string
	all     int // number of times that all jobs had to be read
}

func (s *servingCache) update(job string) {
	delete(s.by, job)
	if r := s.w.engine.View().Job(job); r != nil {
		for _, t := range s.w.engine.View().Serving(r) {
			s.by[job] = append(s.by[job], t.Id)
		}
	}
}

// check reads the reported changes, and requires that no other job has changed.
func (s *servingCache) check(job string, serving int) []string {
	s.w.Helper()
	for {
		ctx, cancel := context.WithTimeout(s.w.Context(), time.Millisecond)
		jobs, all, err := s.changes.Next(ctx)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) {
			break
		}
		require.NoError(s.w, err)
		if all {
			s.all++
			s.w.engine.View().Jobs("", func(r *record.Job) bool { jobs = append(jobs, r.Key); return true })
		}
		for _, job := range jobs {
			s.update(job)
		}
	}
	s.w.engine.View().Jobs("", func(r *record.Job) bool {
		known := s.by[r.Key]
		s.update(r.Key)
		require.Equal(s.w, known, s.by[r.Key], "what serves of %s has changed, and nobody was told", r.Key)
		return true
	})
	require.Len(s.w, s.by[job], serving, job)
	return s.by[job]
}

// JobChanges reports every change of the tasks that serve.
func TestJobChanges(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.subscribe()
		s := &servingCache{w: w, changes: w.engine.JobChanges(), by: map[string][]string{}}
		const web, other = "web/prod/hello", "web/prod/other"
		run := func(from int) {
			for _, task := range w.mesos.launched()[from:] {
				w.deliver(update(task, w.engine.View().Task(task).Agent, core.MesosRunning))
			}
			w.advance(time.Minute)
		}
		two := 2
		blueGreen := func(command string) core.PutJob {
			return put(t, api.Spec{
				Job:       web,
				Kind:      api.KindService,
				Command:   command,
				Instances: &two,
				Update:    &api.Update{Strategy: api.StrategyBlueGreen},
			})
		}
		w.do(blueGreen("./one"))
		w.do(service(t, other, 1))
		w.deliver(offer("a"))
		s.check(web, 0)
		run(0)
		first := s.check(web, 2)
		s.check(other, 1)

		lost := update(first[0], w.engine.View().Task(first[0]).Agent, core.MesosUnreachable)
		w.deliver(lost)
		s.check(web, 1)
		back := update(first[0], lost.Agent, core.MesosRunning)
		back.UUID = []byte("back")
		w.deliver(back)
		require.Equal(t, first, s.check(web, 2))

		launched := len(w.mesos.launched())
		w.do(blueGreen("./two"))
		w.deliver(offer("b"))
		require.Equal(t, first, s.check(web, 2), "the new set is withheld")
		run(launched)
		require.NotEqual(t, first, s.check(web, 2), "the endpoints have switched")

		w.do(core.RollBack{Job: web})
		require.Equal(t, first, s.check(web, 2), "and back")

		w.do(core.ScaleJob{Job: web, Instances: 1})
		s.check(web, 1)
		w.do(core.RemoveJob{Job: web})
		s.check(web, 0)
		require.Equal(t, 1, s.all, "only at first is everything looked at")
	})
}

// LeaderContext returns a context that ends with the leadership.
func TestLeaderContext(t *testing.T) {
	inBubbles(t, 2, func(s *schedulerGroup) {
		ctx, end, v, err := s.a().engine.LeaderContext(s.Context())
		require.NoError(s, err)
		defer end()
		require.Equal(s, s.a().engine.View().Epoch, v.Epoch)
		waiting, cancel := context.WithTimeout(s.Context(), time.Second)
		defer cancel()
		_, _, _, err = s.b().engine.LeaderContext(waiting)
		require.ErrorIs(s, err, context.DeadlineExceeded)
		require.NoError(s, ctx.Err())
		go func() { _ = s.a().engine.StepDown(context.Background()) }()
		s.quiesce()
		require.Error(s, ctx.Err())
		next, end, w, err := s.b().engine.LeaderContext(s.Context())
		require.NoError(s, err)
		defer end()
		require.NoError(s, next.Err())
		require.Greater(s, w.Epoch, v.Epoch)
	})
}

// A task that waits to be announced starts to serve without an event. Readers that watch its job with SetWatched learn
// of it anyway.
func TestJobChanges_SetWatched(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		w.subscribe()
		one, after := 1, api.Duration(30*time.Second)
		w.do(put(t, api.Spec{Job: "web/prod/hello", Kind: api.KindService, Instances: &one, Ports: []string{"http"},
			Ready: &api.Ready{After: &after}, Announce: &api.Announce{ServerSet: "/hello"}}))
		o := offer("a")
		o.Offers[0].Ports = []placement.PortRange{{First: 31000, Last: 31009}}
		w.deliver(o)
		task := w.mesos.launched()[0]
		w.deliver(update(task, "a", core.MesosRunning))
		s := &servingCache{w: w, changes: w.engine.JobChanges(), by: map[string][]string{}}
		s.check("web/prod/hello", 0)
		reachable := func() ([]*record.Task, bool) {
			v := w.engine.View()
			return v.Reachable(v.Job("web/prod/hello"))
		}
		all, more := reachable()
		require.Empty(t, all)
		require.True(t, more)
		next := func() []string {
			ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
			defer cancel()
			jobs, _, _ := s.changes.Next(ctx)
			return jobs
		}
		s.changes.SetWatched("web/prod/hello", true)
		require.Equal(t, []string{"web/prod/hello"}, next())
		require.Equal(t, []string{"web/prod/hello"}, next())
		all, more = reachable()
		require.Len(t, all, 1)
		require.False(t, more)
		s.changes.SetWatched("web/prod/hello", false)
		w.deliver(core.Announced{Tasks: []string{task}})
		s.check("web/prod/hello", 1)
	})
}
