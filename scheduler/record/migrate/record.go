package migrate

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// Decode decodes the record stored under key, and upgrades it. It returns nil without an error if this version does not
// know the type.
func Decode(key string, value []byte) (record.Message, error) {
	m := record.New(key)
	if m == nil {
		return nil, nil
	}
	if err := Unmarshal(value, m); err != nil {
		return nil, fmt.Errorf("decode record %q: %w", key, err)
	}
	return m, nil
}

// Unmarshal decodes a stored record or event into m, and upgrades it.
func Unmarshal(value []byte, m record.Message) error {
	if err := proto.Unmarshal(value, m); err != nil {
		return err
	}
	Record(m)
	return nil
}

// Record sets the fields that the release which wrote a record or an event did not have. It changes nothing that this
// release writes, since a leader keeps its own writes without decoding them. It must remove nothing that the previous
// release reads, which restores the backups that a standby makes while it still leads.
func Record(m record.Message) {
	switch m := m.(type) {
	case *record.Cluster:
		m.CreatedOpen = m.CreatedOpen || m.RecordVersion == 0
	case *record.Task:
		upgradeTask(m)
	case *record.Event:
		m.Exited = m.Exited || m.ExitCode != 0
	case *record.Run:
		upgradeRun(m)
	case *record.AcceptedRuns:
		for _, r := range m.Runs {
			upgradeFlags(r)
		}
	case *record.Job:
		if m.WaitText != "" {
			m.Wait = &record.Wait{Detail: m.WaitText}
		}
		if m.DependencyText != "" {
			m.Dependency = &record.Wait{Detail: m.DependencyText}
		}
	case *record.Rollout:
		upgradeRollout(m)
	case *record.Volume:
		if m.Abandoned && m.AbandonedAt == 0 { // volumes that were created together were abandoned together
			m.AbandonedAt = m.CreatedAt
		}
	}
}

func upgradeRollout(r *record.Rollout) {
	if r.IsPaused() && strings.HasPrefix(r.PauseReason, record.FailurePausePrefix) {
		r.Pause = record.RolloutPause_ROLLOUT_PAUSE_BY_FAILURE
	}
	isStable := r.Phase == record.RolloutPhase_ROLLOUT_PHASE_BAKING ||
		r.Phase == record.RolloutPhase_ROLLOUT_PHASE_GATE || r.Phase == record.RolloutPhase_ROLLOUT_PHASE_PROMOTION
	if isStable {
		r.Reached = max(r.Reached, r.Phase)
	}
}

func upgradeTask(t *record.Task) {
	t.Exited = t.Exited || t.ExitCode != 0
	if t.Check == "" { // a leader that did not know the count has cleared only the text
		t.CheckFailures = 0
	}
	if t.State == record.TaskState_TASK_STATE_STARTING && strings.HasPrefix(t.Message, api.CredentialWaitPrefix) {
		t.EditWaits().Credentials = true
	}
	hasReturned := !t.State.Terminal() && t.State != record.TaskState_TASK_STATE_UNREACHABLE
	if hasReturned && t.Waits.GetPresumedLost() {
		t.Waits.PresumedLost = false
	}
}

func upgradeRun(r *record.Run) {
	r.Stayed = r.Stayed || strings.HasPrefix(r.Reason, "stays on deploy ")
	upgradeFlags(r)
}
