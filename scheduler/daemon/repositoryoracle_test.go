package daemon_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/client"
	"github.com/perigee-sched/perigee/config"
	"github.com/perigee-sched/perigee/devcluster"
	"github.com/perigee-sched/perigee/internal/testsupport/bubble"
	"github.com/perigee-sched/perigee/internal/testsupport/gittest"
	"github.com/perigee-sched/perigee/scheduler/daemon"
)

var (
	repositorySeeds     = flag.Uint64("repository-seeds", 8, "number of histories in TestRepositories_Oracle")
	repositoryFirstSeed = flag.Uint64("repository-first-seed", 1, "seed of the first of them")
)

// TestRepositories_Oracle compares a scheduler with repositoryModel after each step of random histories.
func TestRepositories_Oracle(t *testing.T) {
	t.Parallel()
	for i := range *repositorySeeds {
		seed := *repositoryFirstSeed + i
		bubble.RunSubtest(t, fmt.Sprint("seed=", seed), func(t *testing.T) {
			h := beginGitHistory(t, seed)
			for range 30 {
				h.step()
				h.compare()
			}
		})
	}
}

const oracleScope = "shop/prod/"

var (
	oracleJobs    = slices.Concat(modelFiles...)
	oracleObjects = append([]string{modelPool, modelPool, "api"}, oracleJobs...) // weighted
	// oracleRefs maps values of the setting ref to the refs that they mean.
	oracleRefs = map[string]string{
		"": "refs/heads/main", "next": "refs/heads/next", "live": "refs/tags/live", "refs/tags/live": "refs/tags/live",
	}

	brokenFiles = []string{
		"job: shop/prod/x\nenv: [\n",
		strings.Replace(batchFile("shop/prod/x", "x"), "job:", "jbo:", 1),
		batchFile("bank/prod/x", "x"),
		batchFile("shop/prod/x", "x") + "secrets: {KEY: 'missing#key'}\n",
		"pool: bank/db\nslots: 1\n",
	}
	foreignFiles = []string{
		"Resources: {Inbox: !Ref Name}\n",
		"pool: Default\njobs:\n  - job: build\n    steps: [{script: make}]\n",
		"include: [solo.yaml.d/compose.yaml]\nservices: {shop: {build: .}}\n",
		"{{- if .Values.on }}\nkind: Service\n{{- end }}\n",
	}
)

// unreadFiles is how many of brokenFiles, from the first, have their mistake in the syntax or the team of a job.
const unreadFiles = 3

// shadowBranch has the name of the followed tag.
const shadowBranch = "refs/heads/live"

func isOracleService(name string) bool { return name == "web" || name == "api" }

// oracleSpec returns a version of a job as JSON. The cluster has no agents, so a service is deployed immediately
// without instances, and never with one.
func oracleSpec(name string, version int) string {
	const program = `"command":"x","resources":{"cpus":0.1,"memory":"64MiB"}`
	rest := `"kind":"batch",` + program
	switch {
	case isOracleService(name):
		rest = fmt.Sprintf(`"kind":"service","instances":%d,"env":{"V":"%d"},"update":{"deadline":"10s"},%s`,
			version/badVersion, version, program)
	case usesPool(name, version):
		rest = `"kind":"workflow","tasks":{"t":{"pool":"db",` + program + `}}`
	case name == modelWorkflow:
		rest = `"kind":"workflow","tasks":{"t":{` + program + `}}`
	}
	return fmt.Sprintf(`{"job":"%s","labels":{"version":"%d"},%s}`, oracleScope+name, version, rest)
}

func oracleTree(c *modelCommit) map[string]string {
	files := map[string]string{
		"jobs/link": gittest.LinkTo + "../shared", "jobs/broken.yaml": c.broken, "jobs/foreign.yml": c.foreign,
	}
	for _, jobs := range modelFiles {
		path := "jobs/" + jobs[0] + ".yaml"
		if jobs[0] == "linked" {
			path = "shared/linked.yaml"
		}
		for _, name := range jobs {
			if version := c.versions[name]; version != 0 {
				files[path] += "---\n" + oracleSpec(name, version) + "\n"
			}
		}
	}
	if slots := c.versions[modelPool]; slots != 0 {
		files["jobs/pool.yaml"] = fmt.Sprintf("pool: shop/db\nslots: %d\n", slots)
	}
	maps.DeleteFunc(files, func(_, text string) bool { return text == "" })
	return files
}

// gitHistory applies the same random steps to a scheduler and to the model.
type gitHistory struct {
	*process
	rand     *rand.Rand
	git      *gittest.Bare
	settings *config.Server
	model    repositoryModel
	commits  []*modelCommit
	refs     map[string]*modelCommit
	ref      string // the repository's setting
}

func pickOne[T any](r *rand.Rand, from []T) T { return from[r.IntN(len(from))] }

func beginGitHistory(t *testing.T, seed uint64) *gitHistory {
	h := &gitHistory{process: &process{schedulerGroup: &schedulerGroup{T: t}}, rand: rand.New(rand.NewPCG(seed, 0)),
		git:   gittest.NewBare(t),
		refs:  map[string]*modelCommit{},
		model: repositoryModel{live: map[string]int{}, entries: map[string]*modelEntry{}}}
	cluster, err := devcluster.Open(devcluster.Options{
		Dir: t.TempDir(), Listen: "127.0.0.1:0", Ephemeral: true, Logger: slog.New(slog.DiscardHandler),
	})
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = cluster.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	h.master = cluster.MasterAddr()
	h.settings = h.config("")
	h.settings.Journal.URL, h.settings.Journal.Credentials, h.settings.History.URL = "file://"+t.TempDir(), "", "none"
	first := &modelCommit{versions: map[string]int{}}
	for _, name := range oracleObjects {
		first.versions[name] = 2
	}
	h.store("", first)
	for _, ref := range oracleRefs {
		h.setRef(ref, first)
	}
	h.startScheduler()
	h.compare()
	return h
}

// startScheduler starts the scheduler on its journal, following a random ref.
func (h *gitHistory) startScheduler() {
	h.ref = pickOne(h.rand, slices.Sorted(maps.Keys(oracleRefs)))
	h.Logf("start with ref %q", h.ref)
	urls, settings := make(chan string, 1), *h.settings
	o := daemon.Options{
		Config: &settings, Log: slog.New(slog.DiscardHandler), Listening: func(url string) { urls <- url },
	}
	withRepositories(h.T, fmt.Sprintf("shop: {url: '%s', ref: '%s', directory: jobs, every: 24h, teams: [shop]}",
		h.git.URL(), h.ref))(&o)
	ctx, stop := context.WithCancel(context.Background())
	p := &process{schedulerGroup: h.schedulerGroup, stop: stop, ended: make(chan error, 1)}
	go func() { p.ended <- daemon.Run(ctx, o) }()
	select {
	case url := <-urls:
		h.Cleanup(func() { require.NoError(h, p.end()) })
		var err error
		p.Client, err = client.New(url, client.WithHTTPClient(http.DefaultClient))
		require.NoError(h, err)
	case err := <-p.ended:
		h.Fatalf("the scheduler ended: %v", err)
	}
	h.process = p
	h.eventually("the first check is over", func() bool {
		if p.Ready(ctx) != nil {
			return false
		}
		r, err := p.Repository(ctx, "shop")
		return err == nil && r.CheckedAt != nil
	})
	h.recordCheck()
}

func (h *gitHistory) store(parent string, c *modelCommit) {
	c.id = h.git.Commit(parent, fmt.Sprint("Commit ", len(h.commits)), oracleTree(c))
	h.commits = append(h.commits, c)
}

func (h *gitHistory) setRef(ref string, c *modelCommit) {
	h.Logf("%s = %.8s %v, broken %q, foreign %q", ref, c.id, c.versions, c.broken, c.foreign)
	h.refs[ref] = c
	h.git.SetRef(ref, c.id)
}

func (h *gitHistory) commitOn(parent *modelCommit) *modelCommit {
	c := &modelCommit{versions: maps.Clone(parent.versions)}
	for range h.rand.IntN(6) {
		name := pickOne(h.rand, oracleObjects)
		c.versions[name] = h.rand.IntN(4)
		if c.versions[name] == 0 {
			delete(c.versions, name)
		} else if isOracleService(name) && h.rand.IntN(3) == 0 {
			c.versions[name] = badVersion
		}
	}
	if h.rand.IntN(5) == 0 {
		c.broken = pickOne(h.rand, brokenFiles)
		c.unread = slices.Index(brokenFiles, c.broken) < unreadFiles
	}
	if h.rand.IntN(3) == 0 {
		c.foreign = pickOne(h.rand, foreignFiles)
	}
	h.store(parent.id, c)
	return c
}

func (h *gitHistory) step() {
	followed := oracleRefs[h.ref]
	switch n := h.rand.IntN(24); {
	case n < 6:
		h.setRef(followed, h.commitOn(h.refs[followed]))
	case n < 9: // a reset, or a tag that is moved back
		h.setRef(followed, pickOne(h.rand, h.commits))
	case n < 11: // a forced push, maybe to another ref
		h.setRef(pickOne(h.rand, slices.Sorted(maps.Values(oracleRefs))), h.commitOn(pickOne(h.rand, h.commits)))
	case n < 13 && h.refs[shadowBranch] != nil:
		h.Log("delete", shadowBranch)
		delete(h.refs, shadowBranch)
		h.git.SetRef(shadowBranch, "")
	case n < 12:
		h.setRef(shadowBranch, pickOne(h.rand, h.commits))
	case n == 13:
		require.NoError(h, h.end())
		h.startScheduler()
		return
	default:
		h.changeByHand(pickOne(h.rand, oracleObjects))
		return
	}
	if h.rand.IntN(6) > 0 { // otherwise, the next check sees several moves at once
		h.must(h.CheckRepository(h.Context(), "shop"))
		h.recordCheck()
	}
}

func (h *gitHistory) must(_ any, err error) {
	h.Helper()
	require.NoError(h, err)
}

// recordCheck notifies the model that the scheduler has checked the repository.
func (h *gitHistory) recordCheck() {
	h.Log("check")
	if h.ref == "live" && h.refs[shadowBranch] != nil {
		h.model.check(h.ref, nil)
	} else {
		h.model.check(h.ref, h.refs[oracleRefs[h.ref]])
	}
}

func (h *gitHistory) changeByHand(name string) {
	ctx, job, live, o := h.Context(), oracleScope+name, h.model.live, client.WriteOptions{}
	version, how, action := 1+h.rand.IntN(3), "modified", h.rand.IntN(3)
	switch {
	case name == modelPool && action == 0 && live[name] != 0 && !usesPool(modelWorkflow, live[modelWorkflow]):
		version, how = 0, "removed"
		h.must(h.RemovePool(ctx, "shop/db", o))
	case name == modelPool:
		h.must(h.SetPool(ctx, "shop/db", api.PoolRequest{Slots: version}, o))
	case name == modelWorkflow && live[modelPool] == 0:
		return
	case action == 0 && isOracleService(name): // services stay, so that a bad version has something to roll back to
		version, how = live[name], "bounced"
		h.must(h.Bounce(ctx, job, api.BounceRequest{}, o))
	case action == 0 && live[name] != 0:
		version, how = 0, "removed"
		h.must(h.RemoveJob(ctx, job, o))
	case action == 1 && live[name] != 0:
		page, err := h.Deploys(ctx, job, 100, "")
		require.NoError(h, err)
		good := slices.DeleteFunc(page.Items, func(d api.Deploy) bool { return d.State != api.DeploySucceeded })
		to, err := h.Deploy(ctx, job, pickOne(h.rand, good).Number)
		require.NoError(h, err)
		version, how = versionIn(to.Spec.Labels), "rolled_back"
		h.must(h.Rollback(ctx, job, api.RollbackRequest{To: to.Number}, o))
	default:
		spec, err := api.DecodeSpec([]byte(oracleSpec(name, version)))
		require.NoError(h, err)
		h.must(h.PutJob(ctx, spec, client.PutOptions{}))
	}
	h.Log("by hand:", name, how, version)
	h.model.changeByHand(name, version, how)
}

func versionIn(labels map[string]string) int {
	version, _ := strconv.Atoi(labels["version"]) // 0 differs from the model
	return version
}

// quiesce waits until no deploy is in progress, and returns the versions of the jobs.
func (h *gitHistory) quiesce() (live map[string]int) {
	h.eventually("all deploys are over", func() bool {
		groups, err := h.Groups(h.Context(), 100, "")
		require.NoError(h, err)
		idle := !slices.ContainsFunc(groups.Items, func(g api.DeployGroup) bool { return !g.State.Over() })
		jobs, err := h.Jobs(h.Context(), client.JobFilter{})
		require.NoError(h, err)
		live = map[string]int{}
		for _, listed := range jobs.Items {
			j, err := h.Job(h.Context(), listed.Job)
			if err != nil || j.State == "removing" {
				return false
			}
			version := versionIn(j.Spec.Labels)
			if name := strings.TrimPrefix(j.Job, oracleScope); slices.Contains(oracleJobs, name) {
				live[name] = version
			}
			idle = idle && j.LatestDeploy.State.Over()
		}
		return idle
	})
	return live
}

func (h *gitHistory) compare() {
	got := modelStatus{Live: h.quiesce(), Sync: map[string]string{}}
	pools, err := h.Pools(h.Context())
	require.NoError(h, err)
	for _, p := range pools.Items {
		got.Live[strings.TrimPrefix(p.Name, "shop/")] = p.Slots
	}
	r, err := h.Repository(h.Context(), "shop")
	require.NoError(h, err)
	require.NotNil(h, r.Commit, r.Problems)
	got.State, got.Deployed, got.Trouble = string(r.State), r.Commit.ID, r.Trouble() != ""
	for _, j := range r.Jobs {
		got.Sync[strings.TrimPrefix(j.Job, oracleScope)] = string(j.Sync) + " " + j.Commit
	}
	for _, p := range r.Pools {
		got.Sync[strings.TrimPrefix(p.Pool, "shop/")] = string(p.Sync) + " " + p.Commit
	}
	require.Equal(h, h.model.status(), got, r.Trouble())
	if h.model.rejected != "" {
		require.Contains(h, r.Trouble(), h.model.rejected[:8]+" was rejected")
	}
}
