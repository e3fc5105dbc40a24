package artifact

import "context"

// CopyObserver is called when a Fetcher begins to copy or unpack what the agent already has, as opposed to a download.
// Its result is called at the end. Calls do not overlap.
type CopyObserver func() (done func())

type observerKey struct{}

// WithCopyObserver returns a context with which a Fetcher calls observe.
func WithCopyObserver(ctx context.Context, observe CopyObserver) context.Context {
	return context.WithValue(ctx, observerKey{}, observe)
}

// BeginCopy calls the context's CopyObserver, if it has one.
func BeginCopy(ctx context.Context) (done func()) {
	if observe, ok := ctx.Value(observerKey{}).(CopyObserver); ok {
		return observe()
	}
	return func() {}
}
