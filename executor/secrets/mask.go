package secrets

import (
	"bytes"
	"maps"
	"slices"
	"strings"
)

// minMasked is the length of the shortest value that Mask hides. Shorter ones are part of many words.
const minMasked = 4

// Mask replaces secrets in text with ***: whole values, their lines, and their suffixes after a truncation mark (…).
func (s *Secrets) Mask(text string) string {
	if s == nil || text == "" {
		return text
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.masks == nil {
		s.masks = strings.NewReplacer(s.maskPairs()...)
	}
	parts := strings.Split(text, "…")
	for i := range parts[1:] {
		parts[i+1] = s.maskTruncated(parts[i+1])
	}
	return s.masks.Replace(strings.Join(parts, "…"))
}

// maskTruncated masks the longest start of text that is a suffix of a secret.
func (s *Secrets) maskTruncated(text string) string {
	longest := 0
	for _, fragment := range fragments(s.allValues()...) {
		for n := min(len(fragment), len(text)); n > longest; n-- {
			if strings.HasSuffix(fragment, text[:n]) {
				longest = n
			}
		}
	}
	if longest == 0 {
		return text
	}
	return "***" + text[longest:]
}

// allValues returns the task's current and previous secret values.
func (s *Secrets) allValues() [][]byte {
	values := slices.Collect(maps.Values(s.values))
	for _, old := range s.old {
		values = append(values, old...)
	}
	return values
}

// maskPairs returns the replacement pairs for Mask, longest first.
func (s *Secrets) maskPairs() (pairs []string) {
	all := fragments(s.allValues()...)
	slices.SortFunc(all, func(a, b string) int { return len(b) - len(a) })
	for _, text := range slices.Compact(all) {
		pairs = append(pairs, text, "***")
	}
	return pairs
}

// fragments returns the texts that would disclose values: each value, and each of its lines.
func fragments(values ...[]byte) (all []string) {
	for _, value := range values {
		all = append(all, string(bytes.TrimSpace(value)))
		for line := range bytes.Lines(value) {
			all = append(all, string(bytes.TrimSpace(line)))
		}
	}
	return slices.DeleteFunc(all, func(text string) bool { return len(text) < minMasked })
}

// Find returns the name and the offset of the first secret that text discloses. The name is "" if there is none.
func (s *Secrets) Find(text string) (name string, offset int) {
	if s == nil {
		return "", 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, candidate := range slices.Sorted(maps.Keys(s.values)) {
		for _, fragment := range append(fragments(s.values[candidate]), fragments(s.old[candidate]...)...) {
			if i := strings.Index(text, fragment); i >= 0 && (name == "" || i < offset) {
				name, offset = candidate, i
			}
		}
	}
	return name, offset
}
