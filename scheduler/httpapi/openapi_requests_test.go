package httpapi_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/scheduler/core"
	"github.com/perigee-sched/perigee/scheduler/record"
)

var update = flag.Bool("update", false, "rewrite the responses in testdata/requests.md")

// requests contains every documented request and more, at least one for each route.
const requests = "testdata/requests.md"

var (
	example  = regexp.MustCompile("(?s)```console\n\\$ (curl .*?)\n((?:HTTP/|: heartbeat|event: ).*?)?```\n")
	secret   = regexp.MustCompile(`(whsec_|pgt_[a-z2-7]{10}_)[A-Za-z0-9+/=]+`)
	leftOut  = regexp.MustCompile(`,\s*…`) // fields that the manual omits
	argument = regexp.MustCompile(`(?s)'[^']*'|"[^"]*"|[^'"\s]+`)
)

// The requests are sent in order. Each response must have the documented status, and all documented fields with the
// documented types, both here and on the pages of the manual that show the same request.
func TestRequests_MatchDocumentation(t *testing.T) { bubble.Run(t, testRequests_MatchDocumentation) }
func testRequests_MatchDocumentation(t *testing.T) {
	w := begin(t, withHistory, withSecretKeys, withIssuer, withRepository, withChecksumStore, func(w *world) {
		w.options.InitCode = "the code of the log"
	})
	text, err := os.ReadFile(requests)
	require.NoError(t, err)
	consumer := bubble.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(rw, "thank you")
	}))
	t.Cleanup(consumer.Close)
	ids, pages := map[string]string{documentedConsumer: consumer.URL}, examples(t)
	var whole bytes.Buffer
	rest, n := string(text), 0
	for at := example.FindStringSubmatchIndex(rest); at != nil; at = example.FindStringSubmatchIndex(rest) {
		command, shown := rest[at[2]:at[3]], ""
		if at[4] >= 0 {
			shown = rest[at[4]:at[5]]
		}
		n++
		w.prepare(command, ids)
		got := w.curl(command, ids)
		if *update && !strings.Contains(command, "curl -N") {
			fmt.Fprintf(&whole, "%s```console\n$ %s\n%s```\n", rest[:at[0]], command, got)
		} else {
			whole.WriteString(rest[:at[1]])
			requireDocumented(t, command, shown, got)
		}
		if onPage, ok := pages[command]; ok {
			requireDocumented(t, command, onPage, got)
			delete(pages, command)
		}
		rest = rest[at[1]:]
	}
	require.Greater(t, n, 20)
	require.Empty(t, pages, "these examples of the manual are not in %s, so nothing runs them", requests)
	if *update {
		require.NoError(t, os.WriteFile(requests, []byte(whole.String()+rest), 0o644))
	}
}

// documentedConsumer stands for the address of a real consumer.
const documentedConsumer = "http://127.0.0.1:8080"

// prepare waits for the state that an example needs.
func (w *world) prepare(command string, ids map[string]string) {
	w.Helper()
	w.eventually("the scheduler leads, again after it was asked to step down", func() bool {
		return w.engine.View().Leads
	})
	if strings.Contains(command, "/pending") {
		w.awaitRunning("web/devel/hello", 3)
	}
	if strings.Contains(command, "backfill") && !strings.Contains(command, "POST") {
		w.awaitRunning("etl/devel/load", 2)
	}
	if strings.Contains(command, "?reason=stuck") { // an example of history shows it as the last killed task
		w.eventually("the cancelled runs have ended", func() bool {
			group, err := w.RunGroup(ctx, "etl/devel/load", "backfill")
			return err == nil && group.EndedAt != nil && time.Since(*group.EndedAt) > time.Millisecond
		})
	}
	if strings.Contains(command, "/workflow-runs?") {
		w.awaitRunning("growth/prod/report--extract", 1)
	}
	if strings.HasSuffix(command, "/workflow-runs/$RUN") {
		w.awaitRunning("growth/prod/report--load", 1)
	}
	if strings.Contains(command, "/repositories/web-jobs/check") {
		w.options.Repositories.(maskedRepositories).commit()
	}
	if strings.HasSuffix(command, "/v1/quarantines") {
		_, _, err := w.engine.Do(ctx,
			core.Request{Op: core.Quarantine{Reason: "the leader ended while it checked commit 5d41402a",
				Owner: core.Owner{Kind: api.QuarantineRepository, Name: "shop-jobs"}}})
		require.NoError(w, err)
	}
	if strings.HasSuffix(command, "/v1/summary") {
		// It shows deploys in progress, and this one never ends.
		w.put("web/devel/vast?message=first",
			`{"kind":"service","command":"./vast","resources":{"cpus":1024,"memory":"64MiB"}}`)
	}
	if strings.Contains(command, "/agents") {
		// Offers are held while another task waits.
		w.put("web/devel/huge", `{"kind":"service","command":"./huge","resources":{"cpus":1024,"memory":"64MiB"}}`)
		w.eventually("the agent's tasks are counted, and it has something on offer", func() bool {
			agents, err := w.Agents(ctx)
			require.NoError(w, err)
			return agents[0].Tasks > 0 && agents[0].Offered.CPUs > 0
		})
	}
	if strings.Contains(command, "/v1/volumes?") {
		w.deliver(core.Subscribed{FrameworkID: w.engine.View().Cluster().FrameworkId}) // again, after the step-down
		w.listVolumes("shop/prod/db")
	}
	w.prepareDeploy(command, ids)
	w.prepareHistory(command, ids)
	if strings.Contains(command, "tasks") {
		task := w.awaitRunning("web/devel/hello", 3)[0].ID
		ids["$TASK"] = task
		w.mesos.write(task, "logs/stdout", "hello\nworld\n")
		w.mesos.writeLog(task, "stdout", timedLine{0, "hello"}, timedLine{1, "world"})
	}
	if strings.Contains(command, "$WEBHOOK") {
		page, err := w.Webhooks(ctx, client.WebhookFilter{})
		require.NoError(w, err)
		ids["$WEBHOOK"] = page.Items[0].ID
	}
	if strings.Contains(command, "/v1/identity/keys/") {
		keys := w.engine.View().SigningKeys().Keys
		ids["$OLD_KEY"], ids["$NEW_KEY"] = keys[0].Id, keys[1].Id
	}
	if strings.Contains(command, "$TOKEN") {
		w.engine.View().Tokens("", func(t *record.Token) bool { ids["$TOKEN"] = t.Id; return t.Team != "web" })
	}
	if strings.Contains(command, "$RUN") {
		job, group := "etl/devel/load", "backfill"
		if strings.Contains(command, "growth/prod/report") {
			job, group = "growth/prod/report", ""
		}
		page, err := w.Runs(ctx, job, client.RunFilter{Group: group})
		require.NoError(w, err)
		ids["$RUN"] = page.Items[0].ID
		if strings.Contains(command, "/rerun") {
			w.eventually("the cancelled run has ended", func() bool {
				page, err := w.Runs(ctx, job, client.RunFilter{})
				require.NoError(w, err)
				return page.Items[0].EndedAt != nil
			})
		}
	}
}

// prepareHistory waits until history contains what the examples show.
func (w *world) prepareHistory(command string, ids map[string]string) {
	w.Helper()
	if !strings.Contains(command, "/v1/history") {
		return
	}
	w.eventually("the instance that an example killed has ended", func() bool {
		page, err := w.PastTasks(ctx, api.HistoryFilter{Job: "web/devel/hello", States: []string{"killed"}})
		return err == nil && slices.ContainsFunc(page.Items, func(t api.Task) bool {
			return strings.HasSuffix(t.Message, "stuck")
		})
	})
	w.awaitHistory()
	ended, err := w.PastTasks(ctx, api.HistoryFilter{Job: "web/devel/hello", States: []string{"killed"}, Limit: 1})
	require.NoError(w, err)
	ids["$ENDED"] = ended.Items[0].ID
	events, err := w.PastEvents(ctx, api.HistoryFilter{Types: []string{"job.scaled"}, Limit: 1})
	require.NoError(w, err)
	ids["$EVENT"] = events.Items[0].ID
}

// prepareDeploy waits until deploys have reached the state in the examples.
func (w *world) prepareDeploy(command string, ids map[string]string) {
	w.Helper()
	const shop = "web/devel/shop"
	// Deploys in the examples do not advance until the next one.
	standStill := func(number uint32, state api.DeployState) {
		w.mesos.setStuck(false)
		w.awaitDeployEnd(shop, number, state)
		w.mesos.setStuck(true)
	}
	switch {
	case strings.Contains(command, "shop 1.0"):
		w.mesos.setStuck(true)
	case strings.Contains(command, "deploys/1?wait"):
		w.mesos.setStuck(false)
	case strings.Contains(command, "shop 1.1"):
		w.awaitDeployEnd(shop, 1, api.DeploySucceeded)
	case strings.HasSuffix(command, shop+"/deploys/current"):
		w.awaitPhase(shop, 2, api.PhasePromotion)
	case strings.Contains(command, "/promote"):
		w.mesos.setStuck(true)
	case strings.Contains(command, shop+"/rollback"):
		standStill(2, api.DeploySucceeded)
	case strings.Contains(command, shop+"/deploys/current/cancel"):
		w.mesos.setStuck(false)
		w.awaitDeployEnd(shop, 3, api.DeploySucceeded)
		w.deploy(shop, site(`"update": {"strategy": "canary", "steps": [{"instances": 1, "manual": true}]}`))
		w.awaitPhase(shop, 4, api.PhasePromotion)
		w.mesos.setStuck(true)
	case strings.Contains(command, shop+"/bounce"):
		standStill(4, api.DeployCancelled)
	case strings.Contains(command, shop+"/instances/0/restart"):
		w.mesos.setStuck(false)
		w.awaitDeployEnd(shop, 5, api.DeploySucceeded)
	case strings.Contains(command, shop+"/endpoints"), strings.Contains(command, shop+"/plan"):
		w.eventually("both instances serve", func() bool {
			list, err := w.Endpoints(ctx, shop)
			require.NoError(w, err)
			return len(list.Endpoints) == 2
		})
	case strings.Contains(command, "release 12"):
		w.deploy("web/devel/api", site(`"instances": 1`))
		w.awaitDeployEnd("web/devel/api", 1, api.DeploySucceeded)
		w.mesos.setStuck(true)
	case strings.Contains(command, "scale?for"):
		w.mesos.setStuck(false)
	case strings.Contains(command, "$GROUP"):
		page, err := w.Groups(ctx, 1, "")
		require.NoError(w, err)
		ids["$GROUP"] = page.Items[0].ID
	}
}

// curl executes a curl command, and returns the response as the page shows it.
func (w *world) curl(command string, ids map[string]string) string {
	w.Helper()
	method, address, body, headers := "GET", "", "", []string{}
	words := argument.FindAllString(command, -1)
	for i := 1; i < len(words); i++ {
		switch words[i] {
		case "-i", "-N":
			continue
		case "-X", "-H", "-d":
			i++
		default:
			address = strings.Trim(words[i], `'"`)
			continue
		}
		switch value := strings.Trim(words[i], "'"); words[i-1] {
		case "-X":
			method = value
		case "-H":
			headers = append(headers, value)
		case "-d":
			body = value
		}
	}
	for name, id := range ids {
		address, body = strings.ReplaceAll(address, name, id), strings.ReplaceAll(body, name, id)
	}
	path, ok := strings.CutPrefix(address, "127.0.0.1:7300")
	require.True(w, ok, command)
	if strings.Contains(command, "curl -N") { // for a stream, it is enough that it opens
		resp, err := http.Get(w.url + path)
		require.NoError(w, err)
		resp.Body.Close()
		require.Equal(w, http.StatusOK, resp.StatusCode, command)
		return ""
	}
	if body != "" {
		headers = append(headers, "Content-Type: application/x-www-form-urlencoded") // curl -d sends this
	}
	a := w.do(method, path, body, headers...)
	var out bytes.Buffer
	fmt.Fprintf(&out, "HTTP/1.1 %d %s\n", a.status, http.StatusText(a.status))
	for _, name := range []string{"ETag", "Content-Type", api.HeaderOffset, api.HeaderSize} {
		if value := a.header.Get(name); value != "" {
			fmt.Fprintf(&out, "%s: %s\n", name, value)
		}
	}
	out.WriteByte('\n')
	if kind := a.header.Get("Content-Type"); !strings.Contains(kind, "json") || strings.Contains(kind, "ndjson") {
		out.WriteString(a.body)
		return out.String()
	}
	require.NoError(w, json.Indent(&out, []byte(a.body), "", "  "), a.body)
	return secret.ReplaceAllString(out.String(), "$1…")
}

// requireDocumented compares a response with the documented one.
func requireDocumented(t *testing.T, command, shown, got string) {
	t.Helper()
	if shown == "" || strings.Contains(command, "curl -N") {
		require.Contains(t, command, "curl -N", "the page shows no answer: run the test with -update")
		return
	}
	head, body, _ := strings.Cut(leftOut.ReplaceAllString(shown, ""), "\n\n")
	gotHead, gotBody, _ := strings.Cut(got, "\n\n")
	status, _, _ := strings.Cut(head, "\n")
	gotStatus, _, _ := strings.Cut(gotHead, "\n")
	require.Equal(t, status, gotStatus, "%s\n%s", command, got)
	var want, have any
	if json.Unmarshal([]byte(body), &want) != nil {
		require.Equal(t, body, gotBody, command)
		return
	}
	require.NoError(t, json.Unmarshal([]byte(gotBody), &have), command)
	sameShape(t, command, want, have)
}

func sameShape(t *testing.T, at string, want, have any) {
	t.Helper()
	require.IsType(t, want, have, at)
	switch want := want.(type) {
	case map[string]any:
		for name, value := range want {
			require.Contains(t, have, name, at)
			sameShape(t, at+"."+name, value, have.(map[string]any)[name])
		}
	case []any:
		if len(want) > 0 {
			require.NotEmpty(t, have, at)
			sameShape(t, at+"[0]", want[0], have.([]any)[0])
		}
	}
}
