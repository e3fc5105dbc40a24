package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/httpretry"
	"github.com/perigee-sched/perigee/internal/retry"
)

// WriteOptions are the options of every write.
type WriteOptions struct {
	// IfMatch makes the write fail unless the job has this revision.
	IfMatch *uint64
	// IdempotencyKey of the write. A random one by default.
	IdempotencyKey string
}

// write performs a write that returns an api.Written.
func (c *Client) write(ctx context.Context, r request, o WriteOptions) (*api.Written, error) {
	return writeAs[api.Written](ctx, c, r, o)
}

// writeAs performs a write. After a transient error, writeAs retries it under the same idempotency
// key, for up to the client's timeout. Waiting for copies to the mirror does not count toward that.
func writeAs[T any](ctx context.Context, c *Client, r request, o WriteOptions) (*T, error) {
	if r.header == nil {
		r.header = http.Header{}
	}
	if o.IdempotencyKey == "" {
		o.IdempotencyKey = rand.Text()
	}
	r.header.Set(api.HeaderIdempotencyKey, o.IdempotencyKey)
	if o.IfMatch != nil {
		r.header.Set("If-Match", strconv.Quote(strconv.FormatUint(*o.IfMatch, 10)))
	}
	var copying error // the last response, while images are being copied
	for {
		written, err := writeWithRetries[T](ctx, c, r)
		switch copies := copiesOf(err); {
		case len(copies) > 0 && c.awaitCopies(ctx, copies):
			copying = err
		case len(copies) > 0:
			return nil, errors.Join(err, ctx.Err())
		case err != nil && ctx.Err() != nil && copying != nil:
			return nil, fmt.Errorf("%w, so the outcome is unknown; the last response was: %w", ctx.Err(), copying)
		default:
			return written, err
		}
	}
}

// writeWithRetries reports an attempt that may have taken effect, even if its retries were not processed.
func writeWithRetries[T any](ctx context.Context, c *Client, r request) (*T, error) {
	var deadline time.Time // set at the first failure: a scheduler may have waited for the next leader before that
	backoff := retry.Backoff{Min: 50 * time.Millisecond, Max: time.Hour}
	var uncertain error
	for failures := 1; ; failures++ {
		delay := backoff.Delay(failures)
		written := new(T)
		err := c.writeOnce(ctx, r, written)
		if err == nil {
			return written, nil
		}
		if deadline.IsZero() {
			deadline = time.Now().Add(c.timeout)
		}
		givesUp := !isRetryable(err) || ctx.Err() != nil || time.Now().Add(delay).After(deadline)
		if !wasNotProcessed(err) {
			uncertain = err
		} else if uncertain != nil {
			err = afterUncertainAttempt(uncertain, err)
		}
		if givesUp {
			return nil, err
		}
		if retry.Sleep(ctx, delay) != nil {
			return nil, err // more informative than the context's error
		}
	}
}

func (c *Client) writeOnce(ctx context.Context, r request, out any) error {
	var replayed atomic.Bool
	resp, err := c.send(httpretry.TraceReplay(ctx, &replayed), r)
	if err != nil && replayed.Load() && wasNotProcessed(err) {
		lost := &url.Error{Op: r.method, URL: c.base.String() + r.path, Err: io.ErrUnexpectedEOF}
		return afterUncertainAttempt(lost, err)
	}
	if err != nil {
		return err
	}
	if err := c.decode(resp, out); err != nil {
		return err
	}
	if d, ok := out.(*api.WrittenDeploy); ok {
		d.Began = resp.StatusCode == http.StatusCreated
	}
	return nil
}

// isRetryable is like IsTransient, but includes a response that cannot be read.
func isRetryable(err error) bool {
	if _, ok := errors.AsType[*api.Problem](err); !ok {
		return !isTLSMisconfigured(err)
	}
	return IsTransient(err)
}

// wasNotProcessed reports whether an attempt failed before a leader could look up its idempotency key.
func wasNotProcessed(err error) bool {
	var p *api.Problem
	if !errors.As(err, &p) {
		return !httpretry.MayHaveBeenSent(err)
	}
	isUnavailable := p.Status == http.StatusServiceUnavailable && isRetryable(p)
	isRefused := isUnavailable || p.Status == http.StatusTooManyRequests
	return isRefused && p.Type != outcomeUnknownType
}

const outcomeUnknownType = "urn:perigee:outcome-unknown"

// afterUncertainAttempt returns the error for a retry that was not processed. It keeps the cause that a response names,
// such as a full disk.
func afterUncertainAttempt(attemptErr, retryErr error) error {
	var p *api.Problem
	if !errors.As(retryErr, &p) {
		return attemptErr
	}
	p.Type = outcomeUnknownType
	p.Detail = strings.TrimSuffix(p.Detail, "; nothing was changed") +
		"; an earlier attempt may have taken effect: check that before you repeat it"
	return p
}

// PutOptions are the options of PutJob.
type PutOptions struct {
	WriteOptions
	// Create makes PutJob fail if the job exists.
	Create bool
	// Replace supersedes a deploy in progress. Without it, such a deploy makes PutJob fail.
	Replace bool
	// Unchecked stops working tasks even if a system that their replacements need is down.
	Unchecked bool
	// Message is stored with the deploy.
	Message string
}

// PutJob creates a job, or deploys a new spec for it.
func (c *Client) PutJob(ctx context.Context, spec *api.Spec, o PutOptions) (*api.Written, error) {
	path, err := jobPath(spec.Job)
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(spec)
	if err != nil {
		return nil, fmt.Errorf("encode the spec of %s: %w", spec.Job, err)
	}
	r := request{method: http.MethodPut, path: path, query: url.Values{}, header: http.Header{}, body: body}
	if o.Create {
		r.header.Set("If-None-Match", "*")
	}
	if o.Replace {
		r.query.Set("replace", "true")
	}
	if o.Unchecked {
		r.query.Set("unchecked", "true")
	}
	setParam(r.query, "message", o.Message)
	return c.write(ctx, r, o.WriteOptions)
}

// RemoveJob stops a job's tasks and deletes the job.
func (c *Client) RemoveJob(ctx context.Context, job string, o WriteOptions) (*api.Written, error) {
	return c.RemoveJobWithReason(ctx, job, "", o)
}

// RemoveJobWithReason is like RemoveJob, and adds a reason to the audit log.
func (c *Client) RemoveJobWithReason(ctx context.Context, job, reason string, o WriteOptions) (*api.Written, error) {
	w := jobWrite{method: http.MethodDelete, job: job, query: url.Values{}}
	setParam(w.query, "reason", reason)
	return c.writeJob(ctx, w, o)
}

// PauseJob stops a service, or starts no further runs of a cron or batch job. Runs already on an agent
// continue.
func (c *Client) PauseJob(ctx context.Context, job, reason string, o WriteOptions) (*api.Written, error) {
	w := jobWrite{method: http.MethodPost, job: job, rest: "/pause", query: url.Values{}}
	setParam(w.query, "reason", reason)
	return c.writeJob(ctx, w, o)
}

// ResumeJob resumes a paused job.
func (c *Client) ResumeJob(ctx context.Context, job string, o WriteOptions) (*api.Written, error) {
	return c.writeJob(ctx, jobWrite{method: http.MethodPost, job: job, rest: "/resume"}, o)
}

// ScaleJob sets the number of instances of a service.
func (c *Client) ScaleJob(ctx context.Context, job string, instances int, o WriteOptions) (*api.Written, error) {
	return c.writeJob(ctx, jobWrite{method: http.MethodPut, job: job, rest: "/instances",
		body: api.Scale{Instances: &instances}}, o)
}

// StartRuns starts runs of a batch or cron job, either all or none. At most api.MaxRunsPerCall are
// allowed.
func (c *Client) StartRuns(ctx context.Context, job string, runs []api.NewRun, o WriteOptions) (*api.Written, error) {
	return c.SubmitRuns(ctx, job, api.StartRuns{Runs: runs}, o)
}

// CancelRun cancels a run. A workflow's run still runs its teardowns.
func (c *Client) CancelRun(ctx context.Context, job, id string, o WriteOptions) (*api.Written, error) {
	return c.writeJob(ctx, jobWrite{method: http.MethodDelete, job: job, rest: "/runs/" + url.PathEscape(id)}, o)
}

// CancelRunSkippingTeardowns is like CancelRun, but also stops the teardowns, so resources may remain. It also applies
// to a run that is already being cancelled.
func (c *Client) CancelRunSkippingTeardowns(ctx context.Context, job, id string, o WriteOptions) (*api.Written, error) {
	return c.writeJob(ctx, jobWrite{method: http.MethodDelete, job: job, rest: "/runs/" + url.PathEscape(id),
		query: url.Values{"skip_teardowns": {"true"}}}, o)
}

// KillTask kills a task. An instance of a service restarts. A run is retried as if it had failed.
func (c *Client) KillTask(ctx context.Context, id, reason string, o WriteOptions) (*api.Written, error) {
	r := request{method: http.MethodDelete, path: "/v1/tasks/" + url.PathEscape(id), query: url.Values{}}
	setParam(r.query, "reason", reason)
	return c.write(ctx, r, o)
}

// KillTaskWithin is like KillTask, but skips stop.drain, and leaves the task at most grace to exit. It also applies to
// a task that is already stopping.
func (c *Client) KillTaskWithin(
	ctx context.Context, id, reason string, grace time.Duration, o WriteOptions,
) (*api.Written, error) {
	query := url.Values{"grace": {grace.String()}}
	setParam(query, "reason", reason)
	return c.write(ctx, request{method: http.MethodDelete, path: "/v1/tasks/" + url.PathEscape(id), query: query}, o)
}

// jobWrite is a write to a path below a job's.
type jobWrite struct {
	method, job, rest string
	query             url.Values
	body              any
}

func (c *Client) writeJob(ctx context.Context, w jobWrite, o WriteOptions) (*api.Written, error) {
	return writeJobAs[api.Written](ctx, c, w, o)
}

func writeJobAs[T any](ctx context.Context, c *Client, w jobWrite, o WriteOptions) (*T, error) {
	path, err := jobPath(w.job)
	if err != nil {
		return nil, err
	}
	r := request{method: w.method, path: path + w.rest, query: w.query}
	r.body, err = encode(w.body)
	if err != nil {
		return nil, err
	}
	return writeAs[T](ctx, c, r, o)
}

// encode returns the JSON body for a request, or nil for nil.
func encode(body any) ([]byte, error) {
	if body == nil {
		return nil, nil
	}
	b, err := json.Marshal(body)
	if err != nil {
		return nil, fmt.Errorf("encode the request: %w", err)
	}
	return b, nil
}

// StepDown makes the leading scheduler hand over to another, and returns its role afterwards. It does not
// retry, since the next leader would step down too.
func (c *Client) StepDown(ctx context.Context) (*api.Scheduler, error) {
	resp, err := c.send(ctx, request{method: http.MethodPost, path: "/v1/scheduler/step-down"})
	if err != nil {
		return nil, err
	}
	out := new(api.Scheduler)
	return out, c.decode(resp, out)
}

// FreezeAgents stops placing new tasks on agents.
func (c *Client) FreezeAgents(ctx context.Context, r api.AgentsRequest, o WriteOptions) (*api.AgentsChanged, error) {
	return c.changeAgents(ctx, "freeze", r, o)
}

// DrainAgents stops placing new tasks on agents and moves their tasks elsewhere. It returns immediately; an agent is
// drained when it has no tasks left.
func (c *Client) DrainAgents(ctx context.Context, r api.AgentsRequest, o WriteOptions) (*api.AgentsChanged, error) {
	return c.changeAgents(ctx, "drain", r, o)
}

// DecommissionAgents is DrainAgents for machines that will not return.
func (c *Client) DecommissionAgents(
	ctx context.Context, r api.AgentsRequest, o WriteOptions,
) (*api.AgentsChanged, error) {
	return c.changeAgents(ctx, "decommission", r, o)
}

// ActivateAgents allows new tasks on agents again.
func (c *Client) ActivateAgents(ctx context.Context, r api.AgentsRequest, o WriteOptions) (*api.AgentsChanged, error) {
	return c.changeAgents(ctx, "activate", r, o)
}

func (c *Client) changeAgents(
	ctx context.Context, action string, r any, o WriteOptions,
) (*api.AgentsChanged, error) {
	body, err := encode(r)
	if err != nil {
		return nil, err
	}
	return writeAs[api.AgentsChanged](ctx, c, request{
		method: http.MethodPost, path: "/v1/agents/" + action, body: body,
	}, o)
}

// PullImage makes an agent pull a container image in advance, and waits up to wait for the result. The pull continues
// afterwards: repeat the call while the state is api.PullRunning.
func (c *Client) PullImage(ctx context.Context, agent, image string, wait time.Duration) (*api.ImagePull, error) {
	return c.PullImageFor(ctx, agent, api.ImageRequest{Image: image}, wait)
}

// PullImageFor is like PullImage, but takes a full request.
func (c *Client) PullImageFor(
	ctx context.Context, agent string, r api.ImageRequest, wait time.Duration,
) (*api.ImagePull, error) {
	body, err := encode(r)
	if err != nil {
		return nil, err
	}
	query := url.Values{}
	if wait > 0 {
		query.Set("wait", api.Duration(wait).String())
	}
	return writeAs[api.ImagePull](ctx, c, request{method: http.MethodPost,
		path: "/v1/agents/" + url.PathEscape(agent) + "/images", query: query, body: body}, WriteOptions{})
}
