package endpoints

import (
	"context"
	"errors"
	"iter"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/render"
)

// source yields the values that a test sends to it; an error ends a connection.
type source chan any

func (s source) Changes(ctx context.Context, _ discovery.Selection) iter.Seq2[*discovery.Change, error] {
	return func(yield func(*discovery.Change, error) bool) {
		for {
			select {
			case messages := <-s:
				if err, ok := messages.(error); ok {
					yield(nil, err)
					return
				}
				if !yield(messages.(*discovery.Change), nil) {
					return
				}
			case <-ctx.Done():
				yield(nil, ctx.Err())
				return
			}
		}
	}
}

// followerFixture is a running Follower.
type followerFixture struct {
	*testing.T
	source   source
	updates  chan []render.Service
	reported []string
	ended    chan error
}

func follow(t *testing.T, port string, jobs ...string) *followerFixture {
	f := &followerFixture{T: t, source: make(source), updates: make(chan []render.Service), ended: make(chan error, 1)}
	follower := &Follower{Source: f.source, Selection: discovery.Selection{Jobs: jobs}, Port: port,
		Report: func(text string) { f.reported = append(f.reported, text) }, DescribeError: error.Error,
		GetJob: jobNotFound, State: new(State)}
	ctx, cancel := context.WithCancel(t.Context())
	go func() { f.ended <- follower.Run(ctx, f.updates) }()
	t.Cleanup(func() { cancel(); synctest.Wait() })
	return f
}

// jobNotFound is a Follower.GetJob that finds no job.
func jobNotFound(context.Context, string) (*api.Job, error) { return nil, &api.Problem{Status: 404} }

// send makes the source yield msg, and returns the resulting jobs with their numbers of serving instances and ports.
func (f *followerFixture) send(msg any) map[string][2]int {
	f.Helper()
	f.source <- msg
	synctest.Wait()
	select {
	case services := <-f.updates:
		got := map[string][2]int{}
		for _, s := range services {
			got[s.Job] = [2]int{len(s.Endpoints), len(s.Ports)}
		}
		return got
	default:
		return nil
	}
}

func snapshot(services ...*discovery.Service) *discovery.Change {
	c := changed(services...)
	c.Whole = true
	return c
}

func changed(services ...*discovery.Service) *discovery.Change {
	c := new(discovery.Change)
	for _, s := range services {
		c.Services = append(c.Services, *s)
	}
	return c
}

// Services come and go. Their ports stay, without instances.
func TestFollower_ServicesComeAndGo(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, "", "web/prod/*", "ads/prod/front", "ads/prod/later")
		require.Equal(t, map[string][2]int{"web/prod/shop": {1, 2}, "ads/prod/front": {2, 2}, "ads/prod/later": {0, 0}},
			f.send(snapshot(testService("web/prod/shop", 0), testService("ads/prod/front", 0, 1))))
		require.Equal(t, []string{"there is no service ads/prod/later yet"}, f.reported)
		require.Len(t, f.send(changed(testService("web/prod/new"))), 4)
		require.Equal(t, map[string][2]int{
			"web/prod/new": {0, 2}, "web/prod/shop": {0, 2}, "ads/prod/front": {0, 2}, "ads/prod/later": {0, 0},
		},
			f.send(&discovery.Change{Gone: []string{"web/prod/shop", "ads/prod/front"}}))
		require.Equal(t, [2]int{1, 2}, f.send(changed(testService("ads/prod/later", 3)))["ads/prod/later"])
	})
}

// With a port, a named job always has that port, so a load balancer that refers to it finds it.
func TestFollower_Port(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, "grpc", "web/prod/*", "ads/prod/front", "ads/prod/later")
		require.Equal(t, map[string][2]int{"web/prod/shop": {1, 0}, "ads/prod/front": {1, 1}, "ads/prod/later": {0, 1}},
			f.send(snapshot(testService("web/prod/shop", 0), testService("ads/prod/front", 0))))
		require.Equal(t, []string{"there is no service ads/prod/later yet",
			"ads/prod/front has no port grpc; its ports: admin, http"}, f.reported)
		f = follow(t, "htpp", "web/prod/*")
		f.send(snapshot(testService("web/prod/shop", 0), testService("web/prod/api")))
		require.Equal(t, []string{"no service has a port htpp; their ports: admin, http"}, f.reported)
	})
}

// While no scheduler is reachable, nothing is sent, and the outage is reported once.
func TestFollower_SchedulerUnreachable(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := follow(t, "", "web/prod/*")
		for range 3 { // as when the machine starts before the network
			require.Nil(t, f.send(errors.New("connection refused")))
			time.Sleep(maxReconnectDelay)
		}
		require.Equal(t, map[string][2]int{"web/prod/shop": {1, 2}}, f.send(snapshot(testService("web/prod/shop", 0))))
		require.Equal(t, []string{"connection refused; keeping the last known endpoints", "reconnected to a scheduler"},
			f.reported)

		require.Nil(t, f.send(errors.New("EOF")), "a connection may end")
		time.Sleep(minReconnectDelay)
		require.Equal(t, map[string][2]int{"web/prod/other": {0, 2}, "web/prod/shop": {0, 2}},
			f.send(snapshot(testService("web/prod/other"))), "what is gone meanwhile")
		require.Equal(t, []string{"web/prod/shop is gone"}, f.reported[2:])

		require.Nil(t, f.send(&api.Problem{Status: 401, Detail: "revoked"}))
		require.ErrorContains(t, <-f.ended, "revoked")
	})
}

// A service that the token may not read is not treated as removed.
func TestFollower_Missing(t *testing.T) {
	t.Parallel()
	var messages []string
	forbidden := &api.Problem{Status: 403, Type: "urn:perigee:forbidden", Detail: "this takes viewer of ads"}
	f := &Follower{Selection: discovery.Selection{Jobs: []string{"*/prod/*", "ads/prod/b"},
		Labels: []string{"tier=front"}}, State: new(State),
		Report: func(text string) { messages = append(messages, text) }, DescribeError: error.Error}
	look := func(change *discovery.Change, j *api.Job, err error) error {
		f.Source, f.GetJob = make(source, 1), func(context.Context, string) (*api.Job, error) { return j, err }
		f.Source.(source) <- change
		_, err = f.Once(t.Context())
		return err
	}
	require.ErrorIs(t, look(snapshot(), nil, forbidden), forbidden)
	require.Empty(t, messages)
	require.NoError(t, look(snapshot(), &api.Job{Kind: api.KindService, Spec: new(api.Spec)}, nil))
	require.Equal(t, []string{"ads/prod/b does not have the label tier=front: it is left out"}, messages)
	shop := testService("ads/prod/shop", 0)
	shop.Labels = map[string]string{"tier": "front"}
	require.NoError(t, look(snapshot(shop), nil, nil))
	require.ErrorIs(t, look(snapshot(), nil, forbidden), forbidden, "one that a pattern chose")
	require.NoError(t, look(snapshot(), nil, &api.Problem{Status: 404}))
	require.Equal(t, "ads/prod/shop is gone", messages[1])
}
