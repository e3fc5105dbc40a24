package mesos

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/perigee-sched/perigee/api/plain"
	"github.com/perigee-sched/perigee/api/secret"
	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
	"github.com/perigee-sched/perigee/scheduler/core"
)

// When a container cannot start, Mesos reports only "Executor terminated", or the exit status of `docker run`. The
// reason, such as a failed mount or a port in use, is in the sandbox's stderr. So the driver delays that update,
// which is the task's last one, while it reads the file.

const (
	// dockerErrorHint ends the message of such an update for Docker, unless the reason is found.
	dockerErrorHint = "; Docker's own error is in the file stderr of the task's sandbox"
	// maxDelayedUpdates limits both the concurrent reads and their queue. Further updates keep Mesos's message.
	maxDelayedUpdates = 32
	stderrTimeout     = 5 * time.Second
	maxStderr         = 256 << 10
	// A quote has at most this many lines and bytes.
	maxQuotedLines, maxQuote = 3, 800
)

// lacksStartError reports whether the reason for an update may be in the sandbox.
func lacksStartError(u core.Update) bool {
	return u.Source == core.SourceAgent && (u.Reason == executorTerminated ||
		u.Reason == "EXECUTOR_REGISTRATION_TIMEOUT" || strings.Contains(u.Message, dockerRunFailed))
}

// delayStartFailure queues an event for readStartErrors if it needs that, and reports whether it did.
func (s *session) delayStartFailure(event core.Input) bool {
	u, ok := event.(core.Update)
	if !ok || !lacksStartError(u) {
		return false
	}
	select {
	case s.startFailures <- u:
		return true
	default:
		return false
	}
}

// readStartErrors passes delayed updates to core with their reasons, until ctx ends. Mesos repeats the ones that are
// still queued then.
func (s *session) readStartErrors(ctx context.Context) error {
	client := &http.Client{Transport: s.driver.o.Credentials.Transport(s.driver.o.TLS), Timeout: stderrTimeout}
	defer client.CloseIdleConnections()
	var reads errgroup.Group
	reads.SetLimit(maxDelayedUpdates)
	for {
		select {
		case u := <-s.startFailures:
			reads.Go(func() error {
				return s.driver.outbox.putBlocking(ctx, withStartError(u, s.readStderr(ctx, client, u)))
			})
		case <-ctx.Done():
			return cmp.Or(reads.Wait(), ctx.Err())
		}
	}
}

// readStderr returns the beginning of the stderr of a task's executor, or "" if it cannot.
func (s *session) readStderr(ctx context.Context, client *http.Client, u core.Update) string {
	address, host := s.driver.agentFlags.addressOf(u.Agent)
	file := path.Join("/frameworks", s.launcher.framework.Value, "executors", u.Task, "runs/latest/stderr")
	request, err := http.NewRequestWithContext(ctx, http.MethodGet,
		address+"/files/download?path="+url.QueryEscape(file), nil)
	if err != nil {
		return ""
	}
	request.Host = host // its certificate may be for this name
	resp, err := client.Do(request)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return ""
	}
	text, _ := io.ReadAll(io.LimitReader(resp.Body, maxStderr))
	return string(text)
}

// withStartError adds the reason in an executor's stderr to an update.
func withStartError(u core.Update, stderr string) core.Update {
	lines := errorLines(stderr)
	// An executor logs its first update before it has any secrets, and before it runs any code of the job.
	if len(lines) == 0 || strings.Contains(stderr, " TASK_STARTING") {
		return u
	}
	for _, line := range lines {
		if _, reason, ok := strings.Cut(line, "Error response from daemon: "); ok {
			u.Message = "Docker cannot start the container: " + quoteEnd(reason)
			if strings.Contains(reason, cacheMount) {
				u.Message += "; correct executor.cache_dir, or that path on the agent"
			}
			return u
		}
	}
	last := lines[len(lines)-1]
	if strings.HasPrefix(last, "Failed to chdir ") && strings.HasSuffix(last, "Not a directory") {
		// It would fail on every agent, so the attempt counts.
		u.State, u.Reason, u.Message = core.MesosError, "TASK_INVALID", "correct the image's WORKDIR: "+quoteEnd(last)
		return u
	}
	if strings.HasSuffix(last, "tmpfs at /tmp in new root: No such file or directory") {
		// Mesos follows the link before it has changed the root, on every agent.
		u.State, u.Reason = core.MesosError, "TASK_INVALID"
		u.Message = "Mesos's own containerizer cannot start an image whose /tmp is an absolute symbolic link: " +
			"set containerizer: docker, or make /tmp a directory"
		return u
	}
	if strings.HasPrefix(last, "Failed to ") && !strings.Contains(last, executorFile) {
		// Mesos's launch helper has failed before it started the executor, so the agent's copy of that is not at fault.
		u.Reason, u.Message = "CONTAINER_LAUNCH_FAILED", "Mesos cannot start the container: "+quoteEnd(last)
		return u
	}
	u.Message = strings.TrimSuffix(u.Message, dockerErrorHint) + "; its stderr ends with: " +
		quoteEnd(strings.Join(lines[max(0, len(lines)-maxQuotedLines):], "; "))
	return u
}

var (
	// progressLine matches the lines that Mesos's fetcher and launch helper also write when they succeed.
	progressLine = lazyregexp.New(`^([IW]\d{4,8} |WARNING: |Marked '/'|Prepar(ing rootfs|ed mount)|` +
		`Changing root to|Executing pre-exec|Overwriting environment)`)
	// urlQuery may have the key for the executor's download, or the ticket for a registry's login.
	urlQuery = lazyregexp.New(`(://[^\s?]*)\?[^\s'"]*`)
)

func errorLines(stderr string) (lines []string) {
	for line := range strings.Lines(stderr) {
		if line = strings.TrimSpace(line); line != "" && !progressLine().MatchString(line) {
			lines = append(lines, line)
		}
	}
	return lines
}

// quoteEnd returns a text without secrets. Of a long one it keeps the end, where errors have their cause.
func quoteEnd(text string) string {
	text = plain.OneLine(secret.MaskText(urlQuery().ReplaceAllString(text, "$1")), maxStderr)
	if len(text) > maxQuote {
		return "…" + cut.Tail(text, maxQuote)
	}
	return text
}
