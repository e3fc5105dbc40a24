package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/perigee-sched/perigee/api"
)

// The output of one task has no heartbeats, so its silence does not show whether the task is quiet or the scheduler
// frozen. After idleTimeout, the client finds out with another request, which works with schedulers of every version.

// quietBody is a followed response without heartbeats.
type quietBody struct {
	body   io.ReadCloser
	ctx    context.Context
	cancel context.CancelCauseFunc
	check  silenceCheck
}

// silenceCheck is called after each idleTimeout that a read has waited. An error ends the response.
type silenceCheck func(context.Context) error

func (c *Client) followQuiet(
	ctx context.Context, path string, query url.Values, check silenceCheck,
) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	resp, err := c.send(ctx, request{method: http.MethodGet, path: path, query: query, mayBeQuiet: true})
	if err != nil {
		cancel(nil)
		return nil, err
	}
	return &quietBody{body: resp.Body, ctx: ctx, cancel: cancel, check: check}, nil
}

func (b *quietBody) Read(p []byte) (int, error) {
	waiting, stopWaiting := context.WithCancel(b.ctx)
	watched := make(chan struct{})
	timer := time.AfterFunc(idleTimeout, func() {
		defer close(watched)
		b.watch(waiting)
	})
	n, err := b.body.Read(p)
	stopWaiting()
	if !timer.Stop() {
		<-watched
	}
	if cause := context.Cause(b.ctx); err != nil && errors.Is(cause, io.ErrUnexpectedEOF) {
		err = cause
	}
	return n, err
}

// watch checks periodically until the read has returned, which ends ctx.
func (b *quietBody) watch(ctx context.Context) {
	for {
		if err := b.check(ctx); err != nil && ctx.Err() == nil {
			b.cancel(fmt.Errorf("%w: %w", io.ErrUnexpectedEOF, err))
		}
		select {
		case <-time.After(idleTimeout):
		case <-ctx.Done():
			return
		}
	}
}

func (b *quietBody) Close() error {
	defer b.cancel(nil)
	return b.body.Close()
}

// checkResponds is the silenceCheck for a response that cannot be resumed exactly. Any status will do: it comes from
// the scheduler, or from a proxy, which has its own limit for a silent one.
func (c *Client) checkResponds(ctx context.Context) error {
	resp, err := c.send(ctx, request{method: http.MethodGet, path: "/healthz"})
	if err == nil {
		resp.Body.Close()
	}
	if errors.As(err, new(*api.Problem)) {
		return nil
	}
	return err
}
