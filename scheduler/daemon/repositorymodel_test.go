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
	unread   bool   // the mistake is in the syntax or a team
	foreign  string // content of another tool's file
}

// modelEntry is what the repository last deployed for an object.
type modelEntry struct {
	version   int // 0 once the repository no longer has it
	commit    string
	touched   bool // by a person, since the repository last deployed it
	heldBack  bool
	overtaken bool
	deviation string // the sync state if the cluster has another version
}

// modelPending is a version of a job in commits that were all rejected.
type modelPending struct {
	version                   int
	existed, touched, isFresh bool
}

type repositoryModel struct {
	pending       map[string]*modelPending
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
	if c == nil {
		return
	}
	if c.id == m.deployed && ref == m.ref {
		m.pending = nil
		return
	}
	if !c.unread {
		m.read(c)
	}
	hasPool := c.versions[modelPool] != 0 || m.live[modelPool] != 0
	if c.broken != "" || len(c.versions) == 0 ||
		m.pending[modelWorkflow] != nil && usesPool(modelWorkflow, c.versions[modelWorkflow]) && !hasPool {
		m.failing, m.rejected = true, c.id
		return
	}
	m.ref, m.deployed = ref, c.id
	m.deploy(c, []string{modelPool})
	for _, file := range modelFiles {
		m.deploy(c, file)
	}
	m.pending = nil
	for name, e := range m.entries {
		e.version = c.versions[name]
		if e.version == 0 && m.live[name] == 0 {
			delete(m.entries, name)
		}
	}
}

// read notes the jobs that a commit would deploy.
func (m *repositoryModel) read(c *modelCommit) {
	next := map[string]*modelPending{}
	for _, file := range modelFiles {
		for _, name := range m.changedIn(c, file) {
			if p := m.pending[name]; p != nil && p.version == c.versions[name] {
				p.isFresh, next[name] = false, p
			} else {
				next[name] = &modelPending{version: c.versions[name], existed: m.live[name] != 0,
					isFresh: m.redefines(c, name)}
			}
		}
	}
	m.pending = next
}

func (m *repositoryModel) redefines(c *modelCommit, name string) bool {
	e := m.entries[name]
	return c.versions[name] != 0 && (e == nil || e.version != c.versions[name])
}

func (m *repositoryModel) changedIn(c *modelCommit, file []string) (changed []string) {
	isEdited := false
	for _, name := range file {
		isEdited = isEdited || m.redefines(c, name)
	}
	for _, name := range file {
		if c.versions[name] == 0 {
			continue
		}
		e, sync := m.entries[name], m.sync(name)
		mayRetry := e != nil && !e.touched && e.commit != c.id
		isRetried := mayRetry && (sync == "failed" || e.heldBack && isEdited && sync != "synced")
		if m.redefines(c, name) || isRetried || name == modelPool && m.live[name] == 0 {
			changed = append(changed, name)
		}
	}
	return changed
}

// skipOvertaken returns the changed objects of a file, without those that a later manual change keeps back.
func (m *repositoryModel) skipOvertaken(c *modelCommit, changed []string) (rest []string) {
	overtaken, hasConflict, isEditedSince := map[string]bool{}, false, false
	for _, name := range changed {
		if p := m.pending[name]; p != nil {
			overtaken[name] = p.touched && (p.existed || m.live[name] != 0)
			hasConflict = hasConflict || overtaken[name] && m.live[name] != p.version
			isEditedSince = isEditedSince || p.isFresh
		}
	}
	for _, name := range changed {
		if !overtaken[name] && (!hasConflict || isEditedSince) {
			rest = append(rest, name)
			continue
		}
		touched := overtaken[name] || m.live[name] != 0 && (m.entries[name] == nil || m.entries[name].touched)
		m.entries[name] = &modelEntry{version: c.versions[name], commit: c.id, touched: touched,
			overtaken: overtaken[name], heldBack: !overtaken[name]}
	}
	return rest
}

// deploy deploys the changed objects of a file, all or none.
func (m *repositoryModel) deploy(c *modelCommit, file []string) {
	changed, fails := m.skipOvertaken(c, m.changedIn(c, file)), false
	for _, name := range changed {
		fails = fails || c.versions[name] == badVersion
	}
	for _, name := range changed {
		m.entries[name] = &modelEntry{version: c.versions[name], commit: c.id, deviation: "failed"}
		if !fails {
			m.live[name] = c.versions[name]
		}
	}
}

func (m *repositoryModel) changeByHand(name string, version int, how string) {
	if how == "bounced" {
		return
	}
	if p := m.pending[name]; p != nil {
		p.touched = true
	}
	if e := m.entries[name]; e != nil {
		e.touched = true
		e.heldBack = e.heldBack && how != "removed"
		if m.live[name] != version {
			e.deviation = how
		}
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
	case e.overtaken && live == 0:
		return "removed"
	case e.overtaken, e.heldBack:
		return "modified"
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
