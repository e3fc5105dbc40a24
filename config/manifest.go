package config

import (
	"maps"
	"os"
	"slices"
	"strings"
)

// Manifest holds the jobs and pools that a set of job files declares.
type Manifest struct {
	Jobs  []Job
	Pools []Pool
	// Ignored lists the YAML files and links in directories that were left out, each as "path: reason".
	Ignored []string
}

// Read returns the jobs and pools in files and directories, for the chosen stage. Each variable that is set must be
// declared by at least one job. An error is that of Recall, or an *Error that lists all problems. Read itself never uses
// the network.
func Read(paths []string, o Options) (*Manifest, error) {
	s := newSession(o)
	s.readValues()
	for _, path := range paths {
		if info, err := os.Stat(path); path == "-" || err != nil || !info.IsDir() {
			s.addRoot(s.open(path))
			continue
		}
		first, poolDocs := len(s.jobs), s.poolDocs
		if err := s.addDirectory(path, nil); err != nil {
			return nil, readError(path, err)
		}
		if len(s.jobs) == first && s.poolDocs == poolDocs && len(s.problems)+s.unselected == 0 {
			s.add(Problem{Where: path, File: path, Message: "is a directory without job files"})
		}
		copy(s.jobs[first:], upstreamFirst(s.jobs[first:]))
	}
	return s.manifest()
}

func (s *session) manifest() (*Manifest, error) {
	jobs, err := s.finish()
	if err != nil {
		return nil, err
	}
	return &Manifest{Jobs: jobs, Pools: s.pools, Ignored: s.ignored}, nil
}

// upstreamFirst orders jobs so that each follows its Upstreams, except in a cycle.
func upstreamFirst(jobs []Job) (ordered []Job) {
	pending := map[string][]Job{} // duplicates are reported later
	for _, j := range jobs {
		pending[j.Spec.Job] = append(pending[j.Spec.Job], j)
	}
	var add func(name string)
	add = func(name string) {
		named := pending[name]
		delete(pending, name)
		for _, j := range named {
			for _, upstream := range j.Upstreams() {
				add(upstream)
			}
			ordered = append(ordered, j)
		}
	}
	for _, j := range jobs {
		add(j.Spec.Job)
	}
	return ordered
}

// Upstreams returns the jobs that a workflow waits for or runs, and the services that update.before may connect to.
func (j *Job) Upstreams() (names []string) {
	if j.Spec.Before() != nil {
		for _, path := range j.Spec.EndpointFiles() {
			names = append(names, j.Spec.Files[path].Endpoints.Service)
		}
	}
	for _, upstream := range j.Spec.After {
		names = append(names, upstream.Job)
	}
	for _, task := range slices.Sorted(maps.Keys(j.Spec.Tasks)) {
		names = append(names, j.Spec.Tasks[task].Run)
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// ByFile groups the jobs by the top-level file that lists or includes them.
func (m *Manifest) ByFile() (files [][]Job) {
	index := map[int]int{}
	for _, j := range m.Jobs {
		if _, ok := index[j.rootFile]; !ok {
			index[j.rootFile] = len(files)
			files = append(files, nil)
		}
		i := index[j.rootFile]
		files[i] = append(files[i], j)
	}
	return files
}

func (m *Manifest) makeRelative(root string) {
	for i := range m.Jobs {
		j := &m.Jobs[i]
		j.File = strings.TrimPrefix(j.File, root+"/")
		for k := range j.Checksums {
			j.Checksums[k].location.makeRelative(root)
		}
	}
	for i := range m.Pools {
		m.Pools[i].File = strings.TrimPrefix(m.Pools[i].File, root+"/")
	}
	for i := range m.Ignored {
		m.Ignored[i] = strings.TrimPrefix(m.Ignored[i], root+"/")
	}
}
