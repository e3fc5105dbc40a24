package httpretry

import (
	"context"
	"errors"
	"net"
	"net/http/httptrace"
	"sync/atomic"
)

// MayHaveBeenSent reports whether a request that failed without a response may have reached its server.
func MayHaveBeenSent(err error) bool {
	var op *net.OpError
	failedToConnect := errors.As(err, &op) && (op.Op == "dial" || op.Op == "proxyconnect")
	return !failedToConnect
}

// TraceReplay returns a context that sets replayed if the transport repeats a request which got no response. It does so
// by itself for one with an Idempotency-Key, and returns only the result of the last attempt.
func TraceReplay(ctx context.Context, replayed *atomic.Bool) context.Context {
	var awaitsResponse atomic.Bool
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GetConn: func(string) {
			if awaitsResponse.Load() {
				replayed.Store(true)
			}
		},
		GotConn:              func(httptrace.GotConnInfo) { awaitsResponse.Store(true) },
		GotFirstResponseByte: func() { awaitsResponse.Store(false) },
	})
}
