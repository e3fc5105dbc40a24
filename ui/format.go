package ui

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"maps"
	"net"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/cron"
	"github.com/perigee-sched/perigee/internal/auditfield"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/filediff"
)

// templateFuncs returns the functions that all templates can use.
func (s *Server) templateFuncs() template.FuncMap {
	return template.FuncMap{
		"live":     func(f *frame, name string) (template.HTML, error) { return f.live(name) },
		"button":   s.button,
		"path":     pathOf,
		"asset":    asset,
		"time":     timeElement,
		"took":     elapsed,
		"inWords":  cron.Describe,
		"state":    stateElement,
		"plural":   english.Plural[int],
		"cpus":     formatCPUs,
		"cpu":      cpusUsed,
		"memory":   memoryUsed,
		"fileDiff": filediff.Of,
		"map":      dict,
		"grid":     runGrid,
		"found":    pageForAPIPath,
		"size":     formatBytes,
		"bytes":    func(n int64) string { return formatBytes(api.Bytes(n)) },
		"list":     func(items ...any) []any { return items },
		"short":    shortID,
		"line":     firstLine,
		"join":     strings.Join,
		"value":    deref,
		"change":   formatAuditChange,

		"unlisted":  unlistedHolders,
		"holdState": holdState,
		"held":      holdVerb,
		"admitted":  admittedJobs,
		"few":       func(names []string) string { return english.List(names, 3) },
		"step":      workflowStateElement,
		"tone":      workflowTaskTone,
		"span":      formatDuration,
		"uses":      quotaUsage,
		"agentPath": agentPath,

		"linkManual": linkManual,
		"prose":      prose,
		"problems":   problemsOf,
		"nextStep":   nextStepOf,
		"health":     healthElement,
		"healthTone": healthTone,
		"jobsPath":   jobsPath,
		"runStrip":   runStrip,
		"address":    hostAndPort,
		"runBar":     runBar,
		"runLabel":   runLabel,
		"stateLabel": stateLabel,
		"itemLabel":  api.ItemLabel,
		"taskTitle":  taskTitle,
		"jobLink":    jobLink,

		"pastJobLink": pastJobLink,
		"sentence":    sentence,
		"leftOut":     leftOut,
		"cutOff":      cutOff,
	}
}

func hostAndPort(host string, port uint32) string { return net.JoinHostPort(host, fmt.Sprint(port)) }

func escapeSegment(s string) string { return url.PathEscape(s) }

// timeElement shows a time relative to now, which a script keeps up to date. Its title is the exact time
// in the visitor's time zone. at may be a time or a pointer to one.
func timeElement(at any) template.HTML {
	t, ok := timeOf(at)
	if !ok {
		return ""
	}
	utc := t.UTC().Format(time.RFC3339)
	return template.HTML(fmt.Sprintf(`<time datetime="%s" title="%s">%s</time>`,
		utc, utc, t.UTC().Format("2 Jan 15:04")))
}

func timeOf(at any) (time.Time, bool) {
	switch at := at.(type) {
	case time.Time:
		return at, !at.IsZero()
	case *time.Time:
		if at != nil {
			return *at, true
		}
	}
	return time.Time{}, false
}

// elapsed formats the duration between two times, or returns "" if either is missing.
func elapsed(from, to any) string {
	a, ok1 := timeOf(from)
	b, ok2 := timeOf(to)
	if !ok1 || !ok2 {
		return ""
	}
	return formatDuration(b.Sub(a))
}

func formatDuration(d time.Duration) string {
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < time.Minute:
		return fmt.Sprintf("%.1f s", d.Seconds())
	case d < time.Hour:
		return fmt.Sprintf("%d min %d s", int(d.Minutes()), int(d.Seconds())%60)
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h %d min", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}

// tones groups the states of jobs, deploys, runs and tasks by their meaning for the visitor. Each tone
// has its own shape, so that they can be told apart without colour.
var tones = map[string]string{
	"running": "good", "ready": "good", "succeeded": "good", "finished": "good", "active": "busy",
	"up": "good", "leader": "good",
	"deploying": "busy", "in_progress": "busy", "starting": "busy", "not ready": "busy", "staging": "busy",
	"launching": "busy", "creating": "busy", "pending": "wait", "waiting": "wait",
	"failed": "bad", "failing": "bad", "lost": "bad", "unreachable": "bad", "rolled_back": "bad", "missed": "bad",
	"down": "bad", "error": "bad",
	"unready":      "warn",
	"rolling_back": "warn", "degraded": "warn", "killing": "warn", "stopping": "warn", "paused": "off",
	"idle": "off", "standby": "off", "killed": "off", "cancelled": "off", "superseded": "off", "skipped": "off",
	"removing": "off", "scaled_to_zero": "off", "vacated": "warn",
	"restarting": "bad", "stopped": "off", "draining": "busy", "empty": "good", "frozen": "off", "gone": "off",
	"deployed": "good", "unchecked": "wait", "synced": "good", "modified": "warn", "removed": "warn", "orphaned": "off",
}

// stateElement shows a state with the shape of its tone.
func stateElement(state any) template.HTML {
	text := fmt.Sprint(state)
	tone := tones[text]
	if tone == "" {
		tone = "off"
	}
	return template.HTML(fmt.Sprintf(`<span class="state %s">%s</span>`,
		tone, template.HTMLEscapeString(stateLabel(text))))
}

// stateLabel formats an API state for display.
func stateLabel(state string) string { return strings.ReplaceAll(state, "_", " ") }

// dict returns a map from names and values, for templates that need several arguments.
func dict(items ...any) (map[string]any, error) {
	if len(items)%2 != 0 {
		return nil, errors.New("map needs names and values")
	}
	m := map[string]any{}
	for i := 0; i < len(items); i += 2 {
		name, ok := items[i].(string)
		if !ok {
			return nil, fmt.Errorf("%v is not a name", items[i])
		}
		m[name] = items[i+1]
	}
	return m, nil
}

// shortID returns the start of a long ID or hash.
func shortID(id string) string {
	if len(id) > 12 {
		return id[:12]
	}
	return id
}

func firstLine(text string) string {
	line, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return line
}

// deref dereferences a pointer. It returns nil for a nil pointer.
func deref(p any) any {
	v := reflect.ValueOf(p)
	if v.Kind() != reflect.Pointer {
		return p
	}
	if v.IsNil() {
		return nil
	}
	return v.Elem().Interface()
}

// formatAuditChange describes the difference between the states of an object that the audit log records for a
// write.
func formatAuditChange(before, after json.RawMessage) string {
	var oldFields, newFields map[string]any
	if json.Unmarshal(before, &oldFields) != nil && json.Unmarshal(after, &newFields) != nil {
		return "" // there is no state before or after
	}
	_ = json.Unmarshal(after, &newFields)
	names := maps.Clone(oldFields)
	if names == nil {
		names = map[string]any{}
	}
	maps.Copy(names, newFields)
	var all []string
	for _, name := range slices.Sorted(maps.Keys(names)) {
		old, now := formatAuditValue(oldFields[name]), formatAuditValue(newFields[name])
		switch label := auditfield.Label(name); {
		case old == now || label == "":
		case old == "":
			all = append(all, label+" "+now)
		default:
			all = append(all, label+" "+old+" → "+cmp.Or(now, "none"))
		}
	}
	return strings.Join(all, ", ")
}

func formatAuditValue(value any) string {
	switch value := value.(type) {
	case nil:
		return ""
	case string:
		if len(value) == sha256.Size*2 {
			return shortID(value)
		}
		return value
	}
	return formatJSON(value)
}

// formatJSON encodes a value that was decoded from JSON. It leaves the escaping of HTML to templates.
func formatJSON(value any) string {
	var text strings.Builder
	e := json.NewEncoder(&text)
	e.SetEscapeHTML(false)
	_ = e.Encode(value) // cannot fail for such a value
	return strings.TrimSpace(text.String())
}

// runGrid draws a bar for each run, with the newest on the right. The height shows how long the run took.
func runGrid(runs []api.Run) template.HTML {
	const width, height = 8, 48
	longest := time.Millisecond
	for _, r := range runs {
		if r.StartedAt != nil && r.EndedAt != nil {
			longest = max(longest, r.EndedAt.Sub(*r.StartedAt))
		}
	}
	if len(runs) < 2 {
		return ""
	}
	var b strings.Builder
	fmt.Fprintf(&b, `<svg class="grid" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" preserveAspectRatio="none" `+
		`role="img" aria-label="Duration and outcome of the latest runs">`, len(runs)*width, height)
	for i, r := range runs {
		h, text := height, runTitle(r)
		if r.StartedAt != nil && r.EndedAt != nil {
			h = max(4, int(int64(height)*int64(r.EndedAt.Sub(*r.StartedAt))/int64(longest)))
		}
		tone := cmp.Or(tones[r.State], "off")
		if r.Rerun != nil {
			tone, text = "off", text+", repeated"
		}
		fmt.Fprintf(&b,
			`<a href="%s"><rect class="%s" x="%d" y="%d" width="%d" height="%d"><title>%s</title></rect></a>`,
			template.HTMLEscapeString(pathOf("ui/jobs", r.Job, "runs", r.ID)), tone,
			(len(runs)-1-i)*width, height-h, width-2, h, template.HTMLEscapeString(text))
	}
	b.WriteString("</svg>")
	return template.HTML(b.String())
}

// runLabel names a run by its date in the zone of its schedule, or by its ID if it has no data interval.
func runLabel(r api.Run) string {
	if r.Interval != nil {
		return r.Interval.Label()
	}
	return r.ID
}

func runTitle(r api.Run) string {
	return strings.TrimSpace(runLabel(r) + " " + r.State + " " + elapsed(r.StartedAt, r.EndedAt))
}

// runBar draws the progress of a run group, with a segment for each outcome. Failures come first, and stay visible
// among thousands of runs.
func runBar(c api.RunCounts) template.HTML {
	const minPercent = 3
	var b strings.Builder
	b.WriteString(`<svg class="outcomes" aria-hidden="true">`)
	x := 0.0
	for _, segment := range []struct {
		tone string
		runs int
	}{{"bad", c.Failed}, {"off", c.Cancelled}, {"good", c.Succeeded}} {
		if segment.runs > 0 {
			width := max(100*float64(segment.runs)/float64(c.Total), minPercent)
			fmt.Fprintf(&b, `<rect class="%s" x="%.1f%%" width="%.1f%%" height="100%%"/>`, segment.tone, x, width)
			x += width
		}
	}
	return template.HTML(b.String() + "</svg>")
}
