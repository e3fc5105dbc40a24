package endpoints

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"

	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/scheduler/discovery"
)

// Stream reads services and their changes from a scheduler.
type Stream struct{ Client *client.Client }

// Changes connects once and yields all selected services, followed by their changes. It ends with an error, which is an
// *api.Problem if the scheduler rejects the request.
func (s *Stream) Changes(ctx context.Context, selection discovery.Selection) iter.Seq2[*discovery.Change, error] {
	return func(yield func(*discovery.Change, error) bool) {
		for message, err := range s.Client.ServiceChanges(ctx, selection.Jobs, selection.Labels) {
			if err != nil {
				yield(nil, err)
				return
			}
			change := new(discovery.Change)
			if err := json.Unmarshal(message, change); err != nil {
				yield(nil, fmt.Errorf("read the scheduler's response: %w", err))
				return
			}
			if !yield(change, nil) {
				return
			}
		}
	}
}
