package notification

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/scheduler/record"
)

const site = "https://perigee.example.com"

func failedDeploy(job, reason string) *record.Event {
	return &record.Event{
		Type:    "deploy.failed",
		At:      1764644400_000,
		Job:     job,
		Deploy:  42,
		Reason:  reason,
		Message: "release 12",
		Actor:   "ann",
	}
}

func TestCompose_OneEvent(t *testing.T) {
	t.Parallel()
	m := Compose([]*record.Event{failedDeploy("shop/prod/checkout", "instance 1 exited with status 2")}, nil, site)
	require.Equal(t, "shop/prod/checkout: deploy 42 failed: instance 1 exited with status 2", m.Title)
	require.Equal(t, `2025-12-02 03:00:00 UTC, by ann: release 12
https://perigee.example.com/ui/jobs/shop/prod/checkout/deploys/42
`, m.Text())
}

func TestCompose_NamesTheDateOfARun(t *testing.T) {
	t.Parallel()
	e := &record.Event{
		Type:   "run.failed",
		Job:    "data/prod/sales",
		Run:    "20260106T013000Z",
		Date:   "2026-01-05",
		Reason: "load[eu] failed",
	}
	require.Contains(t, Compose([]*record.Event{e}, nil, site).Title, "failed (2026-01-05): load[eu] failed")
}

func TestCompose_ManyEvents(t *testing.T) {
	t.Parallel()
	var events []*record.Event
	for i := range 500 {
		events = append(events, failedDeploy(fmt.Sprintf("shop/prod/j%d", i), "the image has gone"))
	}
	m := Compose(events, Counts{"deploy.failed": 2}, site)
	require.Equal(t, "502 deploys failed: the image has gone", m.Title)
	require.Len(t, m.Items, 10)
	require.Equal(t, "And 492 deploys failed", m.Rest)
	require.Equal(t, site+"/ui/jobs?team=shop", m.Link)

	other := failedDeploy("web/prod/x", "no agent")
	other.Type = "deploy.paused"
	m = Compose([]*record.Event{events[0], events[1], other}, nil, site)
	require.Equal(t, "2 deploys failed, 1 deploy is paused", m.Title)
	require.Empty(t, m.Rest)
	require.Equal(t, site+"/ui/jobs", m.Link)
	require.Contains(t, m.Text(), "web/prod/x: deploy 42 is paused: no agent\n")
}

// Long reasons are shortened in the title and given in full below.
func TestCompose_LongReason(t *testing.T) {
	t.Parallel()
	long := fmt.Sprintf("%0400d", 7)
	m := Compose([]*record.Event{failedDeploy("shop/prod/x", long+"\nSubject: injected")}, nil, site)
	require.Less(t, len(m.Title), 310)
	require.NotContains(t, m.Title, "\n")
	require.Contains(t, m.Text(), long+" Subject: injected")
}

// User-supplied text cannot mention anyone, contain links or be formatted.
func TestChat_ShowsTextVerbatim(t *testing.T) {
	t.Parallel()
	m := Compose([]*record.Event{failedDeploy("shop/prod/x", `<!channel> & *[click](http://evil)*`)}, nil, site)
	slack := m.ForSlack()
	require.Contains(t, slack.Text, "deploy 42 failed: &lt;!channel&gt; &amp; *[click]")
	text, err := json.Marshal(slack)
	require.NoError(t, err)
	require.Contains(t, string(text), `"mrkdwn":false`)

	// The form is that of https://learn.microsoft.com/microsoftteams/platform/webhooks-and-connectors.
	text, err = json.Marshal(m.ForTeams())
	require.NoError(t, err)
	require.JSONEq(t,
		`{"type": "message", "attachments": [{"contentType": "application/vnd.microsoft.card.adaptive", "content": {
		"$schema": "http://adaptivecards.io/schemas/adaptive-card.json", "type": "AdaptiveCard", "version": "1.4", "msteams": {"width": "Full"},
		"body": [
			{"type": "RichTextBlock", "inlines": [{"type": "TextRun", "weight": "Bolder", "text": "shop/prod/x: deploy 42 failed: <!channel> & *[click](http://evil)*"}]},
			{"type": "RichTextBlock", "inlines": [{"type": "TextRun", "text": "2025-12-02 03:00:00 UTC, by ann: release 12"}]}],
		"actions": [{"type": "Action.OpenUrl", "title": "Open in Perigee", "url": "https://perigee.example.com/ui/jobs/shop/prod/x/deploys/42"}]}}]}`, string(text))
}

func TestCompose_IsDeterministic(t *testing.T) {
	t.Parallel()
	events := []*record.Event{failedDeploy("shop/prod/checkout", "timed out")}
	more := Counts{"run.failed": 2, "task.lost": 3, "deploy.succeeded": 4}
	for range 50 {
		require.Equal(t, Compose(events, more, site), Compose(events, more, site))
	}
}

func diagnosedDeploy(job, cause string) *record.Event {
	e := failedDeploy(job, "no instance became ready: "+cause)
	e.Diagnosis = &record.Diagnosis{
		Cause: cause, Consequence: "Deploy 42 failed.", NextStep: "Fix it.", Command: "perigee explain " + job,
	}
	return e
}

func TestCompose_LeadsWithTheCause(t *testing.T) {
	t.Parallel()
	m := Compose([]*record.Event{diagnosedDeploy("shop/prod/a", "No agent has the attribute `rak`.")}, nil, site)
	require.Equal(t, "shop/prod/a: No agent has the attribute `rak`.", m.Title)
	require.Equal(t, `Deploy 42 failed. Fix it.
perigee explain shop/prod/a
2025-12-02 03:00:00 UTC, by ann: release 12
https://perigee.example.com/ui/jobs/shop/prod/a/deploys/42
`, m.Text())
}

func TestCompose_ShowsACauseOnce(t *testing.T) {
	t.Parallel()
	events := []*record.Event{diagnosedDeploy("shop/prod/a", "No rack."), diagnosedDeploy("shop/prod/b", "No rack.")}
	m := Compose(events, nil, site)
	require.Equal(t, "No rack. (2 deploys failed)", m.Title)
	require.NotContains(t, m.Text(), "No rack")

	m = Compose(append(events, diagnosedDeploy("shop/prod/c", "No memory.")), nil, site)
	require.Equal(t, "3 deploys failed", m.Title)
	require.Equal(t, "shop/prod/a: No rack.", m.Items[0].Title)
	require.Equal(t, "shop/prod/b: deploy 42 failed: same cause as shop/prod/a above", m.Items[1].Title)
	require.Equal(t, "shop/prod/c: No memory.", m.Items[2].Title)
}

func TestCompose_CountsAServiceOnce(t *testing.T) {
	t.Parallel()
	failing := func(job, cause string) *record.Event {
		return &record.Event{Type: "job.failing", Job: job, Diagnosis: &record.Diagnosis{Cause: cause}}
	}
	a, b := failing("shop/prod/a", "No rack."), failing("shop/prod/b", "No memory.")
	m := Compose([]*record.Event{a, b, a, b}, nil, site)
	require.Equal(t, "2 services keep failing", m.Title)
	require.Equal(t, "shop/prod/a: keeps failing: same cause as above", m.Items[2].Title)
}

func TestForTeams_FitsACard(t *testing.T) {
	for _, letter := range []string{"a", "<"} { // JSON needs six bytes for the second
		long := strings.Repeat(letter, 2000)
		var events []*record.Event
		for i := range maxItems {
			e := failedDeploy(fmt.Sprint("web/prod/job", i), long)
			e.Diagnosis = &record.Diagnosis{Cause: fmt.Sprint(i, long), Consequence: long, Command: long}
			events = append(events, e)
		}
		m := Compose(events, nil, site)
		card, err := json.Marshal(m.ForTeams())
		require.NoError(t, err)
		require.LessOrEqual(t, len(card), 28_672)
		require.Contains(t, string(card), site+"/ui/jobs/web/prod/job9")
	}
}
