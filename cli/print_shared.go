package cli

import (
	"path"
	"strings"
	"unicode"

	"github.com/perigee-sched/perigee/api"
	"github.com/perigee-sched/perigee/internal/english"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// This file shortens output that is the same for many jobs.

const (
	// maxNamesInLine is how many jobs a sentence names.
	maxNamesInLine = 3
	// namesWidth is the column at which a list of jobs wraps.
	namesWidth = 120
)

// sharedText is a text with the jobs that it is about.
type sharedText struct {
	text      string
	jobs      []string
	first     int  // the index of its first occurrence
	isGeneral bool // text has ${name} for the name of each job
}

// shareTexts merges texts that are equal, or that differ only in the name of their job.
func shareTexts(texts []jobText) (all []*sharedText) {
	count := map[string]int{}
	for _, t := range texts {
		count[t.text]++
	}
	byKey := map[string]*sharedText{}
	for i, t := range texts {
		key := t.text
		if count[key] == 1 {
			key = withoutName(t.text, t.job)
		}
		s := byKey[key]
		if s == nil {
			s = &sharedText{text: t.text, first: i}
			byKey[key] = s
			all = append(all, s)
		}
		if s.text != t.text {
			s.text = key
			s.isGeneral = true
		}
		s.jobs = append(s.jobs, t.job)
	}
	return all
}

// withoutName replaces the last part of a job's name with ${name}, except inside of words.
func withoutName(text, job string) string {
	name := path.Base(job)
	isWordAt := func(i int) bool {
		return i >= 0 && i < len(text) && (unicode.IsLetter(rune(text[i])) || unicode.IsDigit(rune(text[i])))
	}
	var b strings.Builder
	for i := 0; i < len(text); {
		if strings.HasPrefix(text[i:], name) && !isWordAt(i-1) && !isWordAt(i+len(name)) {
			b.WriteString("${name}")
			i += len(name)
		} else {
			b.WriteByte(text[i])
			i++
		}
	}
	return b.String()
}

// wrapNames returns indented lines with all names.
func wrapNames(names []string) string {
	var b strings.Builder
	line := ""
	for _, name := range names {
		if line != "" && len(line+"  "+name) > namesWidth {
			b.WriteString(line + "\n")
			line = ""
		}
		line += "  " + name
	}
	return b.String() + line + "\n"
}

// specLocation matches the location of a problem in a group's request, with the spec and the field.
var specLocation = lazyregexp.New(`^body\.(specs\[\d+\])(.*)`)

// withSharedFields returns a copy of a problem that lists an error of several specs once.
func withSharedFields(p *api.Problem) *api.Problem {
	short := *p
	short.Errors = nil
	first, others := map[string]int{}, map[int][]string{}
	for _, f := range p.Errors {
		if match := specLocation().FindStringSubmatch(f.Location); match != nil {
			key := match[2] + ": " + f.Message
			if i, ok := first[key]; ok {
				others[i] = append(others[i], match[1])
				continue
			}
			first[key] = len(short.Errors)
		}
		short.Errors = append(short.Errors, f)
	}
	for i, specs := range others {
		short.Errors[i].Message += " (also in " + english.List(specs, maxNamesInLine) + ")"
	}
	return &short
}
