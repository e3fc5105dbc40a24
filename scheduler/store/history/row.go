package history

import (
	"bytes"
	"compress/flate"
	"fmt"
	"io"
	"strconv"
	"sync"

	"google.golang.org/protobuf/proto"

	"github.com/perigee-sched/perigee/scheduler/record"
)

// kind is a kind of finished record. Each has its own table.
type kind int

const (
	tasks kind = iota
	runs
	deploys
	numKinds
)

var tableNames = [numKinds]string{"tasks", "runs", "deploys"}

func (k kind) String() string { return tableNames[k] }

// eventsTable holds the events, which are counted like the records.
const eventsTable = "events"

// row is a finished record as stored. The body holds the record without its interned fields (job and agent).
type row struct {
	kind    kind
	k       int64
	version int64 // newer versions of a record are greater
	ident   int64 // hash of the record's identity
	job     int64
	agent   int64
	state   int32
	span    int
	began   int64
	link    int64    // hash of a task's run or of a deploy's spec; 0 if there is none
	terms   []string // search terms that are not in columns
	body    []byte
}

// rowBytes is the approximate size of a row without its body, in either database.
const rowBytes = 150

// interner maps job names and agents, which many rows share, to numbers.
type interner interface {
	job(name string) (int64, error)
	agent(a agent) (int64, error)
}

// agent holds the fields that all tasks on an agent share.
type agent struct{ id, host, url, root string }

func rowOf(m record.Message, version int64, n interner) (row, error) {
	switch m := m.(type) {
	case *record.Task:
		return taskRow(m, version, n)
	case *record.Run:
		return runRow(m, version, n)
	case *record.Deploy:
		return deployRow(m, version, n)
	}
	return row{}, fmt.Errorf("history cannot store a %T", m)
}

func taskRow(t *record.Task, version int64, n interner) (r row, err error) {
	r = row{kind: tasks, version: version, ident: hash("task", t.Id), state: int32(t.State)}
	r.job, err = n.job(t.Job)
	if err != nil {
		return r, err
	}
	if t.Agent != "" || t.Host != "" {
		r.agent, err = n.agent(agent{t.Agent, t.Host, t.AgentUrl, t.SandboxRoot})
		if err != nil {
			return r, err
		}
	}
	r.began = t.LaunchedAt
	if r.began == 0 {
		r.began = t.CreatedAt
	}
	if t.Run != "" {
		r.link = runLink(t.Job, t.Run)
	}
	if isTaskTextIndexed(t.State) {
		r.terms = wordTerms(t.Message, t.Reason)
	}
	body := t.Copy()
	body.Job, body.Agent, body.Host, body.AgentUrl, body.SandboxRoot = "", "", "", "", ""
	body.UpdateUuid = nil
	return r.withBody(body, t.EndedAt)
}

func isTaskTextIndexed(s record.TaskState) bool {
	return s == record.TaskState_TASK_STATE_FAILED || s == record.TaskState_TASK_STATE_LOST
}

func isRunTextIndexed(s record.RunState) bool { return s == record.RunState_RUN_STATE_FAILED }

func runLink(job, run string) int64 { return hash("run", job, run) }

func runRow(run *record.Run, version int64, n interner) (r row, err error) {
	r = row{kind: runs, version: version, ident: runLink(run.Job, run.Id), state: int32(run.State)}
	r.job, err = n.job(run.Job)
	if err != nil {
		return r, err
	}
	r.began = run.StartedAt
	if r.began == 0 {
		r.began = run.CreatedAt
	}
	if isRunTextIndexed(run.State) {
		r.terms = wordTerms(run.Reason)
	}
	for name, value := range run.Parameters {
		r.terms = append(r.terms, hashTerm(parameterPrefix, name, value))
	}
	if run.RequestedBy != "" {
		r.terms = append(r.terms, hashTerm(actorPrefix, run.RequestedBy))
	}
	if run.Group != "" {
		r.terms = append(r.terms, hashTerm(groupPrefix, run.Group))
	}
	body := run.Copy()
	body.Job = ""
	return r.withBody(body, run.EndedAt)
}

func deployIdent(job string, number uint32) int64 {
	return hash("deploy", job, strconv.FormatUint(uint64(number), 10))
}

func specLink(digest string) int64 { return hash("spec", digest) }

func deployRow(d *record.Deploy, version int64, n interner) (r row, err error) {
	r = row{
		kind: deploys, version: version, ident: deployIdent(d.Job, d.Number), state: int32(d.State), began: d.CreatedAt,
	}
	r.job, err = n.job(d.Job)
	if err != nil {
		return r, err
	}
	r.link = specLink(d.Digest)
	r.terms = append(wordTerms(d.Reason, d.Message), hashTerm(actorPrefix, d.Author))
	body := proto.CloneOf(d)
	body.Job, body.Spec = "", nil
	return r.withBody(body, d.EndedAt)
}

// withBody returns r with its key, span and encoded body set. A record from an older version that has no end time
// counts as ended when it began.
func (r row) withBody(body record.Message, ended int64) (row, error) {
	if ended == 0 {
		ended = r.began
	}
	if r.began == 0 {
		r.began = ended
	}
	r.k, r.span = keyOf(ended, r.ident), spanOf(r.began, ended)
	buf := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	var err error
	if *buf, err = deterministic.MarshalAppend((*buf)[:0], body); err != nil {
		return r, fmt.Errorf("encode for history: %w", err)
	}
	r.body = pack(*buf)
	return r, nil
}

// buffers pools the buffers for encoded bodies, which pack copies. Each run of a task may have 400 KiB of parameters.
var buffers = sync.Pool{New: func() any { return new([]byte) }}

// The first byte of a stored body gives its encoding.
const (
	plain    = 0
	deflated = 1
)

// minCompressBytes is the size from which compression pays off.
const minCompressBytes = 2048

// compressors pools *flate.Writer values. Each takes more than 1 MB, too much to allocate for every row.
var compressors = sync.Pool{New: func() any {
	w, _ := flate.NewWriter(io.Discard, flate.BestSpeed) // only an invalid level gives an error
	return w
}}

// pack returns the stored form of data: an encoding byte, then the data, compressed if that saves more than a tenth.
func pack(data []byte) []byte {
	if len(data) >= minCompressBytes {
		var b bytes.Buffer
		b.WriteByte(deflated)
		w := compressors.Get().(*flate.Writer)
		w.Reset(&b)
		w.Write(data) // a bytes.Buffer never fails
		w.Close()
		compressors.Put(w)
		if b.Len() < len(data)*9/10 {
			return b.Bytes()
		}
	}
	return append([]byte{plain}, data...)
}

// maxUnpacked limits unpacked data. No stored body is that large.
const maxUnpacked = 64 << 20

// unpack reverses pack.
func unpack(stored []byte) ([]byte, error) {
	switch {
	case len(stored) == 0:
		return nil, fmt.Errorf("a row of history is empty")
	case stored[0] == plain:
		return stored[1:], nil
	case stored[0] == deflated:
		data, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(stored[1:])), maxUnpacked))
		if err != nil {
			return nil, fmt.Errorf("unpack a row of history: %w", err)
		}
		return data, nil
	}
	return nil, fmt.Errorf("a row of history has an unknown encoding: %d", stored[0])
}
