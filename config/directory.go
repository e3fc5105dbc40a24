package config

import (
	"context"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
)

// templatesDirectory has files that others extend.
const templatesDirectory = "templates"

// LoadDirectory returns the jobs of all job files in a directory and below, for all stages, grouped by the file that
// lists them. Nothing outside of root is read, not even through a symbolic link: the files may come from somebody who may
// not read those of this machine. Paths in jobs and errors are relative to root.
//
// Job files end in .yaml or .yml. Not among them are files in directories called templates, those whose names begin with a
// dot, and those that describe no job. valueFile, if not "", has values of variables, as in Options.SetFiles.
//
// Loading takes a bounded amount of memory whatever the files say, and ends with the cause of ctx once that is done.
func LoadDirectory(ctx context.Context, root, directory, valueFile string) ([][]Job, error) {
	root = absolute(root)
	o := Options{AllStages: true, root: root}
	if valueFile != "" {
		path := filepath.Join(root, directory, valueFile)
		if _, inside := resolveIn(root, path); !inside {
			return nil, &Error{[]Problem{{Where: valueFile, File: valueFile, Message: outside}}}
		}
		o.SetFiles = []string{path}
	}
	top, inside := resolveIn(root, filepath.Join(root, directory))
	if !inside {
		return nil, fmt.Errorf("%s %s", directory, outside)
	}
	if info, err := os.Stat(top); err != nil || !info.IsDir() {
		return nil, fmt.Errorf("there is no directory %s in the repository", directory)
	}
	paths, err := jobFiles(root, top)
	if err != nil {
		return nil, err
	}
	s := newSession(o)
	s.budget = budget{ctx: ctx, limit: maxRepositoryMemory}
	s.readValues()
	skipped := s.survey(paths)
	for _, path := range paths {
		if !s.budget.use(0) {
			break
		}
		if abs, _ := s.resolve(path); path != o.valueFile() && !skipped[abs] {
			s.top(s.read(path))
		}
	}
	jobs, err := s.end()
	if err != nil {
		return nil, relativeTo(root, err)
	}
	return byFile(root, jobs)
}

// survey reads files, and returns the resolved paths of those that are not loaded on their own: files that others
// include, and files that describe no job. It drops the latter, so that they count against no limit unless a job extends
// them.
func (s *session) survey(paths []string) (skipped map[string]bool) {
	skipped = map[string]bool{}
	surveyed := map[string]bool{} // links may lead to one file many times
	for _, path := range paths {
		abs, allowed := s.resolve(path)
		if !allowed || surveyed[abs] || !s.budget.use(0) {
			continue
		}
		surveyed[abs] = true
		src, err := s.read(path)
		if err != nil {
			continue // reported when the file is loaded
		}
		if !src.describesJobs() {
			skipped[abs] = true
			s.forget(src)
		}
		for _, doc := range src.docs {
			if include := doc.Field("include"); include != nil {
				s.skipIncluded(path, include, skipped)
			}
		}
	}
	return skipped
}

// skipIncluded adds the existing files that an include in the file at path names to skipped.
func (s *session) skipIncluded(path string, include *strict.Node, skipped map[string]bool) {
	for _, n := range several(include) {
		if !s.budget.use(0) {
			return
		}
		abs, allowed := s.resolve(filepath.Join(filepath.Dir(path), filepath.FromSlash(n.Text)))
		if allowed && regular(abs) == nil {
			skipped[abs] = true
		}
	}
}

func (o Options) valueFile() string { return strings.Join(o.SetFiles, "") }

// jobFiles returns the files that may be job files, in order.
func jobFiles(root, directory string) (paths []string, err error) {
	err = filepath.WalkDir(directory, func(path string, e fs.DirEntry, err error) error {
		switch name := e.Name(); {
		case err != nil:
			return err
		case path == directory:
			return nil
		case e.IsDir() && (name == templatesDirectory || name[0] == '.'):
			return filepath.SkipDir
		case !e.IsDir() && name[0] != '.' && (filepath.Ext(name) == ".yaml" || filepath.Ext(name) == ".yml"):
			if _, inside := resolveIn(root, path); !inside {
				paths = append(paths, path) // reported when it is read, whatever it leads to
			} else if info, err := os.Stat(path); err != nil || !info.IsDir() {
				paths = append(paths, path)
			}
		}
		return nil
	})
	return paths, err
}

// describesJobs reports whether a file describes jobs, rather than something else. One that cannot be parsed may.
func (src *source) describesJobs() bool {
	return src.docs == nil && src.bad != nil || slices.ContainsFunc(src.docs, func(doc *strict.Node) bool {
		return slices.ContainsFunc([]string{"job", "jobs", "include", "extends"}, func(name string) bool { return doc.Field(name) != nil })
	})
}

// byFile groups jobs by the file that lists them. It refuses files of the repository that agents or Resolve would read.
func byFile(root string, jobs []Job) (all [][]Job, err error) {
	wrong := &Error{}
	for i, j := range jobs {
		refuse := func(format string, args ...any) {
			if len(wrong.Problems) < strict.Most {
				wrong.Problems = append(wrong.Problems, Problem{Where: fmt.Sprintf("%s:%d", j.File, j.Line), File: j.File,
					Line: j.Line, Path: "artifacts", Message: fmt.Sprintf(format, args...), jobs: []string{j.Spec.Job}})
			}
		}
		for _, program := range j.Spec.Programs() {
			for _, a := range program.Artifacts {
				if u, err := url.Parse(a.URI); err == nil && u.Scheme == "file" && within(root, u.Path) {
					refuse("%s is a file of the repository, which agents do not have: publish it, and name its URL", strings.TrimPrefix(u.Path, root+"/"))
				}
			}
		}
		for _, sum := range j.Checksums {
			if u, err := url.Parse(sum.URL); err == nil && u.Scheme == "file" {
				if _, inside := resolveIn(root, u.Path); !inside {
					refuse("the checksum file %s %s", u.Path, outside)
				}
			}
		}
		if i == 0 || j.top != jobs[i-1].top {
			all = append(all, nil)
		}
		last := &all[len(all)-1]
		j.File = strings.TrimPrefix(j.File, root+"/")
		for k := range j.Checksums {
			j.Checksums[k].place.makeRelative(root)
		}
		*last = append(*last, j)
	}
	if len(wrong.Problems) > 0 {
		return nil, relativeTo(root, wrong)
	}
	return all, nil
}

// relativeTo makes the paths in an error relative to root.
func relativeTo(root string, err error) error {
	wrong, is := err.(*Error) //nolint:errorlint // as returned by a session
	if !is {
		return err
	}
	for i := range wrong.Problems {
		wrong.Problems[i].makeRelative(root)
	}
	return wrong
}

// makeRelative makes the paths in a problem relative to root.
func (p *Problem) makeRelative(root string) {
	short := func(text *string) { *text = strings.ReplaceAll(*text, root+"/", "") }
	short(&p.Where)
	short(&p.File)
	short(&p.Message)
	for k := range p.Context {
		short(&p.Context[k])
	}
}
