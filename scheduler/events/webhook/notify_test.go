package webhook

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/testsupport/smtptest"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/core/admit"
	"github.com/perigee-sched/perigee/scheduler/events/mail"
	"github.com/perigee-sched/perigee/scheduler/events/notification"
	"github.com/perigee-sched/perigee/scheduler/record"
)

// notify creates a notification for the events that emit creates for jobs of team web.
func (w *world) notify(host string, change ...func(*record.Webhook)) (*consumer, string) {
	w.Helper()
	slack := func(r *record.Webhook) { r.Format, r.Secrets = api.FormatSlack, nil }
	return w.consumer(host), w.hook("http://"+host+"/services/secret",
		append([]func(*record.Webhook){slack}, change...)...)
}

// texts returns the messages that a chat service has accepted or rejected.
func (c *consumer) texts() []string {
	var all []string
	for _, g := range c.all() {
		var m notification.Slack
		require.NoError(c.w, json.Unmarshal(g.body, &m))
		all = append(all, m.Text)
	}
	return all
}

// The first message comes soon, and the next at most every five minutes, with everything since.
func TestNotify_CombinesEvents(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		chat, id := w.notify("chat")
		w.job("web/prod/shop")
		w.job("web/prod/cart")
		w.advance(time.Hour)
		require.Empty(w, chat.all(), "nothing has happened")

		w.emit("web/prod/shop", 1)
		w.advance(5 * time.Second)
		require.Empty(w, chat.all(), "more may follow")
		w.emit("web/prod/cart", 1)
		w.advance(6 * time.Second)
		require.Len(w, chat.texts(), 1)
		require.Contains(w, chat.texts()[0], "2 events job.paused\nweb/prod/shop: job paused")

		w.emit("web/prod/shop", 3)
		w.advance(4 * time.Minute)
		require.Len(w, chat.texts(), 1)
		w.advance(time.Minute)
		require.Len(w, chat.texts(), 2)
		require.Contains(w, chat.texts()[1], "2 events job.resumed, 1 event job.paused")
		w.advance(24 * time.Hour)
		require.Len(w, chat.texts(), 2)
		require.EqualValues(w, 5, w.deliveries(id).Delivered)
	})
}

// A message that the chat service rejected is retried, and then includes later events.
func TestNotify_RetriesRejectedMessages(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		chat, _ := w.notify("chat")
		w.job("web/prod/shop")
		chat.respondWith(status(http.StatusInternalServerError))
		w.emit("web/prod/shop", 1)
		w.advance(time.Hour)
		rejected := len(chat.all())
		require.Greater(w, rejected, 5)
		chat.respondWith(ok)
		w.emit("web/prod/shop", 1)
		w.advance(time.Hour)
		require.Len(w, chat.all(), rejected+1)
		require.Contains(w, chat.texts()[rejected], "1 event job.paused, 1 event job.resumed")
	})
}

// The next leader sends the waiting events, keeps the rate limit, and does not resend delivered ones.
func TestNotify_AcrossLeaders(t *testing.T) {
	for _, crash := range []bool{false, true} {
		t.Run(fmt.Sprintf("crash=%v", crash), func(t *testing.T) {
			inBubble(t, func(w *world) {
				w.start()
				chat, _ := w.notify("chat")
				w.job("web/prod/shop")
				w.emit("web/prod/shop", 1)
				w.advance(11 * time.Second)
				require.Len(w, chat.all(), 1)
				w.advance(2 * time.Second) // its progress is saved
				w.emit("web/prod/shop", 2)
				if crash {
					w.crash()
				} else {
					w.end()
				}
				w.start()
				w.advance(4 * time.Minute)
				require.Len(w, chat.all(), 1, "too early")
				w.advance(time.Minute)
				require.Len(w, chat.all(), 2)
				require.Contains(w, chat.texts()[1], "1 event job.resumed, 1 event job.paused")
				w.advance(time.Hour)
				require.Len(w, chat.all(), 2)
			})
		})
	}
}

// A recipient whom the mail server defers gets everything later, and the others get nothing twice.
func TestNotify_DefersRecipients(t *testing.T) {
	inBubble(t, func(w *world) {
		host := &consumer{w: w, accept: make(chan net.Conn), server: &http.Server{}}
		w.consumers["mail"] = host
		server := smtptest.Serve(w, host, nil)
		w.options = func(o *Options) {
			o.Mail = &mail.Server{
				URL: &url.URL{Scheme: "smtp", Host: "mail"}, From: "perigee@example.com", Dial: w.network.dial,
			}
		}
		w.start()
		_, id := w.notify("unused", func(r *record.Webhook) {
			r.Format, r.Url = api.FormatEmail, "mailto:ann@example.com,bob@example.com,gone@example.com"
		})
		w.job("web/prod/shop")
		server.Reject(func(to string) error {
			switch to {
			case "bob@example.com":
				return smtptest.StatusError(452, "mailbox full")
			case "gone@example.com":
				return smtptest.StatusError(550, "no such user")
			}
			return nil
		})
		w.emit("web/prod/shop", 1)
		w.advance(time.Minute)
		w.emit("web/prod/shop", 1)
		w.advance(time.Hour)
		require.Equal(w, []string{"web/prod/shop: job paused", "web/prod/shop: job resumed"},
			subjects(server, "ann@example.com"))
		require.Contains(w, w.deliveries(id).Attempts[0].Error, "bob@example.com: responded 452")

		server.Reject(func(string) error { return nil })
		w.advance(10 * time.Minute)
		require.Equal(w, []string{"1 event job.paused, 1 event job.resumed"}, subjects(server, "bob@example.com"))
		require.Len(w, subjects(server, "ann@example.com"), 2)
		require.Empty(w, subjects(server, "gone@example.com"))
		require.Equal(w, api.WebhookActive, w.deliveries(id).State)

		// A message that the server rejects permanently becomes a dead letter immediately, with the server's response.
		server.Reject(func(string) error { return smtptest.StatusError(550, "blocked") })
		w.emit("web/prod/shop", 1)
		w.advance(time.Minute)
		require.Len(w, w.dead(id), 1)
		require.Contains(w, w.dead(id)[0].Error, "blocked")
		failed := w.deliveries(id).Failed
		for range 5 {
			w.emit("web/prod/shop", 1)
			w.advance(20 * time.Second)
		}
		w.advance(6 * time.Minute)
		require.Len(w, w.dead(id), 6)
		require.Equal(w, failed+1, w.deliveries(id).Failed, "a refusal does not hurry the next message")
	})
}

func subjects(s *smtptest.Server, to string) (all []string) {
	for _, dp := range s.Messages() {
		if slices.Contains(dp.To, to) {
			all = append(all, dp.Header.Get("Subject"))
		}
	}
	return all
}

// After days of rejections, waiting events become dead letters, even if the leader has changed.
func TestNotify_GivesUp(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		chat, id := w.notify("chat")
		w.job("web/prod/shop")
		chat.respondWith(status(http.StatusNotFound))
		w.emit("web/prod/shop", 2)
		w.advance(24 * time.Hour)
		w.crash()
		w.start()
		w.advance(47 * time.Hour)
		require.Empty(w, w.dead(id))
		w.advance(3 * time.Hour)
		require.Len(w, w.dead(id), 2)
		chat.respondWith(ok)
		chat.reset()
		w.do(core.Redeliver{ID: id})
		w.advance(time.Minute)
		require.Len(w, chat.texts(), 1)
		require.Empty(w, w.dead(id))
	})
}

// Thousands of events are one message, which describes the first and counts the rest.
func TestNotify_MassFailure(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		chat, id := w.notify("chat")
		const jobs = 1500
		for i := range jobs {
			w.job(fmt.Sprintf("web/prod/j%d", i))
		}
		for i := range jobs {
			w.emit(fmt.Sprintf("web/prod/j%d", i), 1)
		}
		w.advance(time.Minute)
		require.Len(w, chat.texts(), 1)
		text := chat.texts()[0]
		require.Contains(w, text, "1500 events job.paused\n")
		require.Equal(w, 10, strings.Count(text, ": job paused"))
		require.Contains(w, text, "\nAnd 1490 events job.paused\n")
		require.EqualValues(w, jobs, w.deliveries(id).Delivered)
	})
}

// People get the event of a workflow's run, and not those of its tasks. Programs get both.
func TestNotify_ReportsWorkflowOnce(t *testing.T) {
	inBubble(t, func(w *world) {
		w.start()
		cancelled := func(r *record.Webhook) { r.Types = []string{"run.cancelled"} }
		chat, _ := w.notify("chat", cancelled)
		taskChat, _ := w.notify("task", cancelled, func(r *record.Webhook) { r.Job = "web/prod/etl--load" })
		program := w.consumer("program")
		w.hook("http://program/", cancelled)
		spec, err := api.DecodeSpec([]byte(`{"job":"web/prod/etl","kind":"workflow",
			"tasks":{"load":{"command":"./load","resources":{"cpus":0.1,"memory":"64MiB"}}}}`))
		require.NoError(w, err)
		job, err := admit.Expand(spec, nil)
		require.NoError(w, err)
		w.do(core.PutJob{Job: job})
		w.do(core.StartRuns{Job: spec.Job, Runs: []core.NewRun{{Group: "g"}}})
		w.advance(time.Second)
		w.do(core.CancelRuns{Job: spec.Job, Group: "g"})
		w.advance(time.Hour)

		require.Len(w, chat.texts(), 1)
		require.Contains(w, chat.texts()[0], "web/prod/etl: run was cancelled")
		require.NotContains(w, chat.texts()[0], "etl--load")
		require.Len(w, taskChat.texts(), 1)
		require.Len(w, program.all(), 2)
	})
}

// A webhook that catches up selects the events of repositories like one that is up to date.
func TestMatcher_RepositoryEvents(t *testing.T) {
	t.Parallel()
	e := &record.Event{Type: "repository.failed", About: record.Audience{Teams: []string{"web"}, Excerpt: true}.About()}
	for team, want := range map[string]bool{"web": true, "data": false, api.AllTeams: false} {
		m := newMatcher(&record.Webhook{Team: team})
		require.Equal(t, want, m.accepts(e), team)
	}
}
