package registry

import (
	"cmp"
	"slices"
	"strings"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/perigee-sched/perigee/api"
)

// Docker's defaults for HEALTHCHECK.
const (
	healthInterval, healthTimeout = 30 * time.Second, 30 * time.Second
	healthRetries                 = 3
)

// healthcheck returns an image's HEALTHCHECK, within the limits of a job's own checks, or nil if it has none.
func healthcheck(cfg v1.Config) *api.Health {
	h := cfg.Healthcheck
	if h == nil || len(h.Test) < 2 {
		return nil
	}
	var shell []string
	switch kind := h.Test[0]; {
	case kind == "CMD-SHELL" && len(cfg.Shell) > 0:
		shell = cfg.Shell
	case kind == "CMD-SHELL":
		shell = []string{"/bin/sh", "-c"}
	case kind != "CMD":
		return nil
	}
	args := slices.Concat(shell, h.Test[1:])
	for i := range args {
		args[i] = strings.ReplaceAll(args[i], "$", "$$") // the executor expands them, and Docker does not
	}
	return &api.Health{
		Command:  &api.CommandCheck{Args: args},
		Interval: api.Duration(clamp(cmp.Or(h.Interval, healthInterval), 100*time.Millisecond, time.Hour)),
		Timeout:  api.Duration(clamp(cmp.Or(h.Timeout, healthTimeout), 10*time.Millisecond, time.Hour)),
		Startup:  api.Duration(clamp(h.StartPeriod, 0, 24*time.Hour)),
		Failures: clamp(cmp.Or(h.Retries, healthRetries), 1, 1000),
	}
}

func clamp[T cmp.Ordered](v, lo, hi T) T { return min(max(v, lo), hi) }
