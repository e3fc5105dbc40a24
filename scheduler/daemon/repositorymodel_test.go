package daemon_test

// This file is a naive model of docs/reference/repository-rules.md. It imports nothing, so it cannot share a mistake
// with the scheduler. Jobs and the pool are objects with a version, which for the pool is its size. 0 means absent.

const (
	modelPool     = "db"
	modelWorkflow = "flow" // its odd versions use the pool
	badVersion    = 9      // of a service: its deploy fails
)

// modelFiles lists the jobs of each file.
var modelFiles = [][]string{{"solo"}, {"linked"}, {"web"}, {"first", "api", "last"}, {modelWorkflow}}

type modelCommit struct {
	id       string
	versions map[string]int
	broken   string // content of a job file with a mistake, if there is one
	foreign  string // content of another tool's file
}

// modelEntry is what the repository last deployed for an object.
type modelEntry struct {
	version     int // 0 once the repository no longer has it
	commit      string
	groupFailed bool
	deviation   string // the sync state if the cluster has another version
}

type repositoryModel struct {
	live          map[string]int
	entries       map[string]*modelEntry
	ref, deployed string
	failing       bool
	rejected      string
}

func usesPool(name string, version int) bool { return name == modelWorkflow && version%2 == 1 }

// check applies the commit that ref points to; nil if the ref is ambiguous.
func (m *repositoryModel) check(ref string, c *modelCommit) {
	m.failing, m.rejected = c == nil, ""
	if c == nil || c.id == m.deployed && ref == m.ref {
		return
	}
	hasPool := c.versions[modelPool] != 0 || m.live[modelPool] != 0
	if c.broken != "" || len(c.versions) == 0 ||
		m.changes(c, modelWorkflow) && usesPool(modelWorkflow, c.versions[modelWorkflow]) && !hasPool {
		m.failing, m.rejected = true, c.id
		return
	}
	m.ref, m.deployed = ref, c.id
	m.deploy(c, []string{modelPool})
	for _, file := range modelFiles {
		m.deploy(c, file)
	}
	for name, e := range m.entries {
		e.version = c.versions[name]
		if e.version == 0 && m.live[name] == 0 {
			delete(m.entries, name)
		}
	}
}

func (m *repositoryModel) changes(c *modelCommit, name string) bool {
	e := m.entries[name]
	return c.versions[name] != 0 && (e == nil || e.version != c.versions[name] ||
		m.sync(name) == "failed" && e.commit != c.id || name == modelPool && m.live[name] == 0)
}

// deploy deploys the changed objects of a file, all or none.
func (m *repositoryModel) deploy(c *modelCommit, file []string) {
	var changed []string
	fails := false
	for _, name := range file {
		if m.changes(c, name) {
			changed, fails = append(changed, name), fails || c.versions[name] == badVersion
		}
	}
	for _, name := range changed {
		m.entries[name] = &modelEntry{c.versions[name], c.id, fails && len(changed) > 1, "failed"}
		if !fails {
			m.live[name] = c.versions[name]
		}
	}
}

func (m *repositoryModel) changeByHand(name string, version int, how string) {
	if e := m.entries[name]; e != nil && m.live[name] != version {
		e.deviation = how
	}
	m.live[name] = version
}

// sync returns the sync state of an object, or "" if the status does not list it.
func (m *repositoryModel) sync(name string) string {
	switch e, live := m.entries[name], m.live[name]; {
	case e == nil, e.version == 0 && live == 0:
		return ""
	case e.version == 0:
		return "orphaned"
	case e.version == live:
		return "synced"
	case live == 0 && e.groupFailed:
		return "failed"
	default:
		return e.deviation
	}
}

// modelStatus is what users see.
type modelStatus struct {
	State, Deployed string
	Trouble         bool
	Live            map[string]int
	Sync            map[string]string // the state, and the commit that last changed the object
}

func (m *repositoryModel) status() modelStatus {
	s := modelStatus{
		State: "deployed", Deployed: m.deployed, Trouble: m.failing, Live: map[string]int{}, Sync: map[string]string{},
	}
	for name, version := range m.live {
		if version != 0 {
			s.Live[name] = version
		}
	}
	for name, e := range m.entries {
		sync := m.sync(name)
		if sync != "" {
			s.Sync[name], s.Trouble = sync+" "+e.commit, s.Trouble || sync != "synced" && sync != "orphaned"
		}
		if sync == "failed" {
			s.State = "degraded"
		}
	}
	if m.failing {
		s.State = "failing"
	}
	return s
}
