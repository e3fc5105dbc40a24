package endpoints

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/discovery"
	"github.com/perigee-sched/perigee/scheduler/discovery/render"
)

// spreadService returns a service with instances on their own hosts, which all listen on one port.
func spreadService(number, instances int, port uint32) *discovery.Service {
	s := &discovery.Service{Job: fmt.Sprint("web/prod/s", number), Ports: []string{"http"}}
	for i := range instances {
		s.Instances = append(s.Instances, discovery.Instance{
			Instance: i, Task: fmt.Sprint("t", i), Host: fmt.Sprintf("agent-%d-%d.example", number, i),
			Ports: map[string]uint32{"http": port}, ReadyAt: time.Unix(1, 0),
		})
	}
	return s
}

// Routers must drop an instance before its stop.drain ends, also during a deploy with many changes.
func TestSilentNameServer_HardlyDelaysFiles(t *testing.T) {
	t.Parallel()
	const services, instances, changes, timeout = 10, 50, 20, 5 * time.Second
	for name, c := range map[string]struct{ template, pattern, file string }{
		"one file":           {"nginx", "all", "all"},
		"a file per service": {"envoy", "{name}", "s9"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var isSilent atomic.Bool
				tmpl := builtin(t, c.template)
				tmpl.Resolve = func(string) (string, error) {
					if isSilent.Load() {
						time.Sleep(timeout)
						return "", errors.New("i/o timeout")
					}
					return "10.0.0.1", nil
				}
				dir, stream, updates := t.TempDir(), make(source, changes), make(chan []render.Service, 1)
				follower := &Follower{Source: stream, State: new(State)}
				writer := &Writer{Template: tmpl, File: filepath.Join(dir, c.pattern), Report: func(string) {}}
				ctx, cancel := context.WithCancel(t.Context())
				var running sync.WaitGroup
				defer running.Wait()
				defer cancel()
				running.Go(func() { _ = follower.Run(ctx, updates) })
				running.Go(func() { writer.Run(ctx, updates) })
				var all []*discovery.Service
				for i := range services {
					all = append(all, spreadService(i, instances, 31000))
				}
				stream <- snapshot(all...)
				synctest.Wait()

				isSilent.Store(true)
				for i := range uint32(changes) {
					stream <- changed(spreadService(services-1, instances, 32001+i))
					synctest.Wait()
				}
				time.Sleep(2 * timeout)
				synctest.Wait()
				text, err := os.ReadFile(filepath.Join(dir, c.file))
				require.NoError(t, err)
				require.Equal(t, instances, strings.Count(string(text), fmt.Sprint(32000+changes)))
			})
		})
	}
}
