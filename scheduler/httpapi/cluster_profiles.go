package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"slices"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/perigee-sched/perigee/api"
)

// profileHandlers profiles this process. It never waits for the engine, which may be the problem.
type profileHandlers struct{ *handlerDeps }

type profileInput struct {
	Kind    string `path:"kind" enum:"cpu,heap,allocs,goroutine,trace" doc:"The kind of profile"`
	Seconds int    `query:"seconds" minimum:"1" doc:"How long to record. For cpu, 30 by default and at most 300; for trace, 1 and 10. The other kinds are snapshots"`
}

// duration returns how long to record, or 0 for a snapshot.
func (in *profileInput) duration() (time.Duration, error) {
	kinds := api.ProfileKinds()
	kind := kinds[slices.IndexFunc(kinds, func(k api.ProfileKind) bool { return k.Name == in.Kind })]
	switch limit := int(kind.Max.Seconds()); {
	case in.Seconds <= limit:
		return cmp.Or(time.Duration(in.Seconds)*time.Second, kind.Default), nil
	case limit == 0:
		return 0, invalidInput("query.seconds", in.Seconds,
			"does not apply to %s, which is a snapshot: compare two with go tool pprof -diff_base", in.Kind)
	default:
		return 0, invalidInput("query.seconds", in.Seconds, "must be at most %d for %s", limit, in.Kind)
	}
}

// getProfile buffers the profile, so that an interrupted one is an error, and a slow client cannot hold the profiler.
func (s profileHandlers) getProfile(ctx context.Context, in *profileInput) (*huma.StreamResponse, error) {
	duration, err := in.duration()
	if err != nil {
		return nil, err
	}
	var profile bytes.Buffer
	if w := writerOf(ctx); !w.head {
		deadline := time.Now().Add(duration + responseTimeout)
		setDeadlines(w, deadline, deadline)
		if err := s.take(ctx, &profile, in.Kind, duration); err != nil {
			return nil, err
		}
		w.Header().Set("Content-Length", strconv.Itoa(profile.Len()))
	}
	return stream(func(_ context.Context, w *responseWriter) {
		setBinaryHeaders(w)
		w.WriteHeader(http.StatusOK)
		_, _ = profile.WriteTo(w) // the client notices a failure by Content-Length
	}), nil
}

func (s profileHandlers) take(ctx context.Context, out io.Writer, kind string, duration time.Duration) error {
	if duration == 0 {
		s.logStart(ctx, kind, duration)
		if kind != "goroutine" {
			runtime.GC() // memory profiles are as of the last collection, which may be minutes ago
		}
		return pprof.Lookup(kind).WriteTo(out, 0)
	}
	start, stop := pprof.StartCPUProfile, pprof.StopCPUProfile
	if kind == "trace" {
		start, stop = trace.Start, trace.Stop
	}
	if start(out) != nil { // fails for no other reason
		return newProblem(http.StatusConflict,
			"this scheduler is already recording a %s profile: retry when that has ended", kind)
	}
	defer stop()
	s.logStart(ctx, kind, duration)
	ctx, cancel := s.credentialContext(ctx)
	defer cancel()
	select {
	case <-time.After(duration):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-s.ctx.Done():
		return newProblem(http.StatusServiceUnavailable, "the profile was discarded: this scheduler is shutting down").
			withKind("unavailable").retryAfter(5)
	}
}

// logStart records the caller. A profile changes nothing, so the audit log has no entry.
func (s profileHandlers) logStart(ctx context.Context, kind string, duration time.Duration) {
	c := callerOf(ctx)
	s.Log.Info("profile started", "kind", kind, "duration", duration, "by", c.Name, "from", c.from)
}
