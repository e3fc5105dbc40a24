package placement

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/scheduler/record"
)

func TestCached_DecidesOnlyAmongEqualAgents(t *testing.T) {
	const (
		artifact = `"artifacts":[{"uri":"https://example.com/app.pex","sha256":"abc"}]`
		image    = `"image":"registry.example.com/app@sha256:def"`
		warm     = "a70" // beyond the agents that a search compares, and in rack r0
	)
	for name, c := range map[string]struct {
		spec    string
		sibling string // agent of another instance
		tighter string // agent with less free capacity
		isWarm  bool
	}{
		"artifact of another job": {spec: `"artifacts":[{"uri":"https://example.org/b","sha256":"ABC"}]`, isWarm: true},
		"image of another name":   {spec: `"image":"mirror.example.com/b@sha256:def"`, isWarm: true},
		"most downloads":          {spec: image + "," + artifact, isWarm: true},
		"equal rack":              {spec: artifact + `,"spread":"rack"`, sibling: "a1", isWarm: true},
		"another artifact":        {spec: `"artifacts":[{"uri":"https://example.com/app.pex","sha256":"123"}]`},
		"another user":            {spec: artifact + `,"user":"www"`},
		"constraint":              {spec: artifact + `,"constraints":["rack != r0"]`},
		"preference":              {spec: artifact + `,"prefer":["rack = r1"]`},
		"share":                   {spec: artifact + `,"instances":1,"min_share":{"rack = r1":"100%"}`},
		"spread":                  {spec: artifact + `,"spread":"rack"`, sibling: "a10"},
		"sibling on the host":     {spec: artifact, sibling: warm},
		"packing":                 {spec: artifact, tighter: "a3"},
	} {
		t.Run(name, func(t *testing.T) {
			p := New(nil)
			p.Begin(1)
			for i := range 100 {
				id := fmt.Sprint("a", i)
				free := Amounts{CPUs: 8000, Memory: 8e6, Disk: 1e9}
				if id == c.tighter {
					free.CPUs--
				}
				p.AddOffers([]Offer{{ID: id, Agent: id, Host: id, Free: free,
					Attributes: Attributes{{"rack", fmt.Sprint("r", i%10)}}}})
			}
			newTask := func(job, fields, agent string) *attempt {
				spec, err := api.ParseSpec([]byte(`{"job":"` + job + `","kind":"service",` + fields + `}`))
				require.NoError(t, err)
				req, err := ParseRequirements(new(spec.WithDefaults()))
				require.NoError(t, err)
				return &attempt{cl: NewClass(req, Runtime{}, 1, Amounts{CPUs: 10}, NewSiblings()),
					rec: &record.Task{Id: job, Job: job, Agent: agent, State: record.TaskState_TASK_STATE_PENDING}}
			}
			p.RememberCached(newTask("a/b/both", image+","+artifact, warm))
			if name == "most downloads" {
				p.ForgetCached(newTask("a/b/both", image, warm))
				p.RememberCached(newTask("a/b/image", image, "a50"))
				p.RememberCached(newTask("a/b/image", image, warm))
			}
			task := newTask("a/b/new", c.spec, "")
			if c.sibling != "" {
				task.cl.Launched = func(yield func(*record.Task, bool) bool) {
					yield(&record.Task{Agent: c.sibling, Host: c.sibling}, true)
				}
			}
			p.Track(task)
			p.Enqueue(task)
			p.Pass(func(_ Task, at Place) { task.rec.Agent, task.rec.Host = at.Agent, at.Host })
			require.NotEmpty(t, task.rec.Agent)
			require.Equal(t, c.isWarm, task.rec.Agent == warm, "placed on %s", task.rec.Agent)
		})
	}
}
