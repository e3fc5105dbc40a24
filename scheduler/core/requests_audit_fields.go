package core

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/internal/cut"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// maxAuditText limits each text in an audit entry, in bytes. An entry has few texts, so
// its event stays small whatever users write. It identifies a spec, which may have 128
// KiB, only by its deploy and digest.
const maxAuditText = 1024

// auditField is a named value that a user can change: a string, a bool or a number.
type auditField struct {
	name  string
	value any
}

func taskFields(rec *record.Task) []auditField {
	return []auditField{
		{"state", record.StateName(rec.State)}, {"stop_reason", truncateAudit(rec.GetStopReason())},
		{"replace", rec.Replace}, {"not_before", formatTime(rec.NotBefore)},
	}
}

func runFields(rec *record.Run) []auditField {
	return []auditField{
		{"state", record.StateName(rec.State)}, {"cancelled", rec.IsStopping() || rec.State == runCancelled},
		{"reason", truncateAudit(rec.Reason)},
	}
}

func (rq *requests) poolFields(name string) []auditField {
	if p := rq.pools.byName[name]; p != nil && p.rec != nil {
		return []auditField{{"slots", int64(p.rec.Slots)}, {"stages", strings.Join(p.rec.Stages, ",")}}
	}
	return nil
}

func (rq *requests) jobFields(key string) []auditField {
	j := rq.jobByKey[key]
	if j == nil {
		return nil
	}
	digest := ""
	if d := j.target(); d != nil {
		digest = d.rec.Digest
	}
	fields := []auditField{{"deploy", int64(j.rec.Deploy)}, {"digest", digest}, {"instances", int64(j.rec.Instances)},
		{"paused", j.rec.Paused},
		{"pause_reason", truncateAudit(j.rec.PauseReason)}, {"skip_health", j.rec.SkipHealth},
		{"removing", j.rec.Removing}}
	for _, t := range j.rec.Timed {
		fields = append(fields, auditField{
			strings.ToLower(strings.TrimPrefix(t.Action.String(), "TIMED_ACTION_")) + "_until", formatTime(t.Until),
		})
	}
	if r := j.rollout; r != nil {
		fields = append(fields, auditField{"in_progress", int64(r.rec.Deploy)},
			auditField{"deploy_paused", r.rec.IsPaused()}, auditField{"step", int64(r.rec.Step) + 1},
			auditField{"promoted", r.rec.Promoted}, auditField{"promoted_fully", r.rec.PromotedFully},
			auditField{"returning", r.rec.Phase == phaseRollingBack}, auditField{"pulse_missed", r.rec.PulseMissed})
	}
	return fields
}

func (rq *requests) groupFields(id string) []auditField {
	g := rq.deployGroups.byID[id]
	if g == nil {
		return nil
	}
	jobs := make([]string, len(g.rec.Members))
	for i, m := range g.rec.Members {
		jobs[i] = m.Job
	}
	return []auditField{
		{"state", record.StateName(g.rec.State)}, {"reason", truncateAudit(g.rec.Reason)},
		{"jobs", truncateAudit(strings.Join(jobs, " "))},
	}
}

func (rq *requests) webhookFields(id string) []auditField {
	w := rq.webhooks.byID[id]
	if w == nil {
		return nil
	}
	newest := int64(0)
	if len(w.rec.Secrets) > 0 {
		newest = w.rec.Secrets[0].CreatedAt
	}
	from := ""
	if w.rec.From != nil {
		from = fmt.Sprintf("%s-%d", w.rec.From.Incarnation, w.rec.From.Index)
	}
	return []auditField{{"team", w.rec.Team}, {"job", w.rec.Job},
		{"types", truncateAudit(strings.Join(w.rec.Types, ","))}, {"url", truncateAudit(redactURL(w.rec.Url))},
		{"format", w.rec.Format},
		{"description", truncateAudit(w.rec.Description)}, {"disabled", w.rec.Disabled},
		{"reason", truncateAudit(w.rec.DisabledReason)}, {"begins_after", from},
		{"secret_made_at", formatTime(newest)}, {"secrets", int64(len(w.rec.Secrets))},
		{"dead_letters", int64(len(w.dead))}}
}

// redactURL strips the path and query from a URL, since they may be secret, as in chat webhooks. It appends a hash
// prefix that shows whether the URL changed.
func redactURL(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	if u.Scheme == "mailto" {
		return text // has addresses only
	}
	out := u.Scheme + "://" + u.Host
	if text != out && text != out+"/" {
		sum := sha256.Sum256([]byte(text))
		out += "/… (sha256 " + hex.EncodeToString(sum[:4]) + ")"
	}
	return out
}

func (rq *requests) tokenFields(id string) []auditField {
	t := rq.tokens.byID[id]
	if t == nil {
		return nil
	}
	return []auditField{{"team", t.Team}, {"role", t.Role}, {"stages", truncateAudit(strings.Join(t.Stages, " "))},
		{"description", truncateAudit(t.Description)},
		{"expires_at", formatTime(t.ExpiresAt)}, {"revoked_at", formatTime(t.RevokedAt)}}
}

// formatTime returns a readable time, "" for 0.
func formatTime(ms int64) string {
	if ms == 0 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z07:00")
}

// truncateAudit cuts s to maxAuditText bytes and appends an ellipsis if it was longer.
func truncateAudit(s string) string {
	if len(s) <= maxAuditText {
		return s
	}
	return cut.Head(s, maxAuditText) + "…"
}

// diffFields returns the fields that differ. oldValues is nil if the subject did not exist before, and newValues if it
// no longer exists. Zero values are omitted where the other side has no such field.
func diffFields(before, after []auditField) (oldValues, newValues map[string]any) {
	oldValues, newValues = valuesOf(before), valuesOf(after)
	for name, value := range oldValues {
		newValue, ok := newValues[name]
		switch {
		case ok && newValue == value:
			delete(oldValues, name)
			delete(newValues, name)
		case !ok && isZero(value):
			delete(oldValues, name)
		}
	}
	for name, value := range newValues {
		if _, before := oldValues[name]; !before && isZero(value) {
			delete(newValues, name)
		}
	}
	return oldValues, newValues
}

func valuesOf(fields []auditField) map[string]any {
	if fields == nil {
		return nil
	}
	out := make(map[string]any, len(fields))
	for _, a := range fields {
		out[a.name] = a.value
	}
	return out
}

func isZero(value any) bool { return value == "" || value == false || value == int64(0) }

// encodeJSON returns JSON with sorted keys, so that equal values give equal bytes. It returns nil for a nil map.
func encodeJSON(values map[string]any) []byte {
	if values == nil {
		return nil
	}
	b, err := json.Marshal(values)
	if err != nil {
		panic(err) // only strings, numbers and booleans
	}
	return b
}
