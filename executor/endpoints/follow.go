// Package endpoints receives the files with endpoints of a task from the leading scheduler, and decides when its main
// process is reloaded. Package executor writes the files, and signals the process.
package endpoints

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/executor/leader"
	"github.com/perigee-sched/perigee/internal/retry"
)

// maxSilence is how long a scheduler may send nothing before it counts as dead. With the backoff, the next leader is
// found well within the time for which a stopping task drains.
const maxSilence = 2*api.EndpointFilesHeartbeat + time.Second

var backoff = retry.Backoff{Min: 100 * time.Millisecond, Max: 2 * time.Second}

// Follower follows the files of one task.
type Follower struct {
	Request    api.EndpointFilesRequest
	Client     *http.Client
	FindLeader leader.Resolver
	// OnUpdate gets each update. After a new connection, it gets all files again.
	OnUpdate func(api.EndpointFileUpdate)
	// OnError gets the reason why a connection has failed or ended.
	OnError func(error)
}

// Run follows the leader until ctx ends. It retries even after a rejection, which a scheduler with another cluster's or
// an older journal would send.
func (f *Follower) Run(ctx context.Context) {
	defer f.Client.CloseIdleConnections()
	for failures := 0; ; failures++ {
		delay := backoff.Delay(failures)
		if retry.Sleep(ctx, delay/2+rand.N(delay+1)) != nil {
			return
		}
		// Finding the leader blocks while the agent is down, so every other attempt uses the last known one.
		hasReceived, err := f.follow(ctx, failures%2 == 1)
		if ctx.Err() != nil {
			return
		}
		if hasReceived {
			failures = 0
		}
		f.OnError(err)
	}
}

var errSilent = fmt.Errorf("no scheduler has responded within %s", maxSilence)

// follow reads one stream until it ends.
func (f *Follower) follow(ctx context.Context, findLeader bool) (hasReceived bool, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(maxSilence, func() { cancel(errSilent) })
	defer silence.Stop()
	url, err := f.FindLeader(ctx, findLeader)
	if err != nil {
		return false, err
	}
	body, err := leader.Open(ctx, f.Client, url, api.EndpointFilesPath, f.Request)
	if err != nil {
		return false, err
	}
	defer body.Close()
	for lines := bufio.NewReader(body); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return hasReceived, errors.New("the connection to the scheduler at " + url + " has ended")
		}
		silence.Reset(maxSilence)
		if isHeartbeat := len(line) == 1; isHeartbeat {
			continue
		}
		var update api.EndpointFileUpdate
		if err := json.Unmarshal(line, &update); err != nil {
			return hasReceived, fmt.Errorf("read the response of the scheduler at %s: %w", url, err)
		}
		hasReceived = true
		f.OnUpdate(update)
	}
}
