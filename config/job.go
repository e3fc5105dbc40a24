package config

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/userregexp"
)

// Job is one job from a job file, for one stage.
type Job struct {
	// Spec is valid, except for checksums that Resolve has yet to read.
	Spec api.Spec
	// File is the job file, as named by the caller, and Line the line where the job starts.
	File string
	Line int
	// Stage is the second segment of the job's name.
	Stage string
	// Confirm requires confirmation before a deploy. Unless the file sets it, it assumes the default production stages.
	Confirm bool
	// ConfirmSet means that the file sets Confirm.
	ConfirmSet bool
	// Checksums lists the checksums that Resolve must read. Until then their artifacts have none, and a scheduler
	// rejects the spec.
	Checksums []Checksum
	// Warnings are likely mistakes in the file, each with its position. Spec has its own.
	Warnings []string
	// Values has those of all its variables.
	Values []Value

	at       strict.Position // where it starts
	rootFile int             // the same for all jobs of one top-level file
}

// Options for reading job files.
type Options struct {
	// Stage is the stage to load from files with stages.
	Stage string
	// AllStages loads every stage of every job.
	AllStages bool
	// Set assigns variables, each as NAME=VALUE. The last assignment wins.
	Set []string
	// SetFiles are paths of YAML or JSON files, each a map of variables to values. Later files override
	// earlier ones, and Set overrides them all.
	SetFiles []string
	// Recall returns the stored variables for a job, those with precedence first. Set and SetFiles override them. It
	// may be nil. Reading fails with its first error.
	Recall func(job string) ([]Stored, error)
	// Only leaves out the jobs for which it returns false, before their variables need values. It may be nil.
	Only func(job string) bool
	// Stdin is read for the path "-". Nil means empty input.
	Stdin io.Reader

	root string // if not "", files outside of this directory are not read
}

// Load is like Read for one file that must have only jobs.
func Load(path string, o Options) ([]Job, error) { return LoadFiles([]string{path}, o) }

// LoadFiles is like Load for several files.
func LoadFiles(paths []string, o Options) ([]Job, error) {
	m, err := Read(paths, o)
	if err != nil {
		return nil, err
	}
	if len(m.Pools) > 0 {
		p := m.Pools[0]
		return nil, &Error{
			[]Problem{{Where: p.File, File: p.File, Message: "declares a pool, and only jobs are allowed here"}},
		}
	}
	return m.Jobs, nil
}

// Limits for everything that is loaded together.
const (
	maxFiles  = 2_000
	maxBytes  = 32 << 20  // in all files
	maxJobs   = 5_000     // one per stage
	maxVisits = 1_000_000 // in all jobs, after expansion
	maxNested = 16        // depth of extends and include
	maxStages = 32
	// fileCost is the cost, in visited values, of a reference to a file, since each one needs a lookup
	// on disk.
	fileCost = 100
)

// session loads a set of job files.
type session struct {
	opts       Options
	budget     budget
	patterns   userregexp.Budget  // of variables
	specs      *api.SpecDecoder   // nil unless all jobs count as one request
	current    string             // the file that is being read, or in which the budget was exceeded
	sources    map[string]*source // by absolute path
	files      map[string]file    // by name
	inlined    map[string]bool    // the files that `from` names, by absolute path
	bytes      int
	visits     int
	jobs       []Job
	pools      []Pool
	poolDocs   int // documents that declare a pool, for any stage
	ignored    []string
	overrides  overrides
	recallErr  error // of Options.Recall
	unselected int   // jobs that Options.Only has left out
	// knownVars has the names of all variables of any job, declared or built in.
	knownVars map[string]bool
	// Position of each map that overrides another, to that of the other.
	overlaid     map[strict.Position]strict.Position
	problems     []Problem
	problemIndex map[string]int // index in problems, by Problem.String
	omitted      int            // problems beyond the limit, which are only counted
	// stageNames are the stages of the jobs, in order.
	stageNames []string
	jobCount   int // jobs, one per stage
	// partial is set if some job could not be examined, so that knownVars may be incomplete.
	partial bool
}

func newSession(o Options) *session {
	return &session{opts: o, budget: budget{ctx: context.Background(), limit: maxMemory},
		sources: map[string]*source{}, files: map[string]file{}, knownVars: map[string]bool{},
		problemIndex: map[string]int{}, inlined: map[string]bool{},
		overlaid: map[strict.Position]strict.Position{}}
}

// add records problems. It merges duplicates, and beyond strict.MaxProblems only counts them.
func (s *session) add(problems ...Problem) {
	for _, p := range problems {
		key := p.String()
		i, seen := s.problemIndex[key]
		switch {
		case seen:
			s.budget.retain(2 * lineCost * len(p.jobs))
			s.problems[i].jobs = append(s.problems[i].jobs, p.jobs...)
		case len(s.problems) >= strict.MaxProblems:
			s.omitted++
		default:
			s.budget.retain(2 * problemCost(p))
			s.problemIndex[key] = len(s.problems)
			s.problems = append(s.problems, p)
		}
	}
}

// fail records a problem at a position in a file.
func (s *session) fail(at strict.Position, path, format string, args ...any) {
	s.add(s.problem(strict.Problem{Path: path, Message: fmt.Sprintf(format, args...), At: at}))
}

// problem adds the file position and source line to p.
func (s *session) problem(p strict.Problem) Problem {
	return s.files[p.At.File].problem(p)
}

// finish runs the checks that span all jobs, and returns the jobs or all problems.
func (s *session) finish() ([]Job, error) {
	if s.recallErr != nil {
		return nil, s.recallErr
	}
	if s.budget.exceeded {
		return nil, s.budget.err(s.current)
	}
	if !s.partial {
		s.checkUnknownValues()
	}
	s.checkDuplicates()
	if len(s.problems) == 0 {
		return s.jobs, nil
	}
	for i := range s.problems {
		s.problems[i].addAffectedJobs(s.jobCount)
	}
	if s.omitted > 0 {
		s.problems = append(s.problems, Problem{Message: fmt.Sprintf("and %d more problems", s.omitted)})
	}
	return nil, &Error{s.problems}
}

// addRoot adds the jobs of a file named by the caller.
func (s *session) addRoot(src *source, err *Error) {
	if err != nil {
		s.partial = true
		s.add(err.Problems...)
		return
	}
	first, poolDocs, unselected := len(s.jobs), s.poolDocs, s.unselected
	s.addFile(src, nil, trail{})
	if s.omitted > 0 || len(s.problems) > 0 {
		return
	}
	if len(s.jobs) == first && s.poolDocs == poolDocs && s.unselected == unselected {
		s.add(Problem{Where: src.name, File: src.name, Message: fmt.Sprintf("has no job in stage %q", s.opts.Stage)})
	}
	for i := first; i < len(s.jobs); i++ {
		s.jobs[i].rootFile = first
	}
}

// checkDuplicates reports duplicate jobs, whether in one top-level file or in several. It allows a file to be both
// named by the caller and included by another.
func (s *session) checkDuplicates() {
	seen := map[string]Job{}
	for _, j := range s.jobs {
		other, dup := seen[j.Spec.Job]
		if dup && (j.rootFile == other.rootFile || j.at != other.at) {
			s.fail(j.at, "job", "%s is a job on line %d of %s already", j.Spec.Job, other.Line, other.File)
		}
		seen[j.Spec.Job] = j
	}
}

// open reads a file named on the command line.
func (s *session) open(path string) (*source, *Error) {
	if path != "-" {
		return s.read(path)
	}
	in := s.opts.Stdin
	if in == nil {
		in = bytes.NewReader(nil)
	}
	data, err := io.ReadAll(io.LimitReader(in, maxFile+1))
	if err != nil {
		return nil, readError("standard input", err)
	}
	src := s.addSource(canonicalPath("-"), newFile("standard input", data))
	return src, nil
}

// Stages returns the names of the stages in a job file, in order. If the file has errors, the list may be
// incomplete.
func Stages(path string) []string {
	s := newSession(Options{})
	s.addRoot(s.open(path))
	return s.stageNames
}
