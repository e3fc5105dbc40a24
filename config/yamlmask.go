package config

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/perigee-sched/perigee/api/strict"
	"github.com/perigee-sched/perigee/internal/lazyregexp"
)

// The YAML parser differs from job files in three ways. It rejects control characters, as the YAML specification does.
// It treats some characters as line breaks, as only YAML 1.1 did. And it rejects values that start with %, such as date
// formats, although % is only special at the start of a line. mask replaces each such character with one private-use
// character, so that columns stay the same.
const (
	firstMask    = 0x10fe00
	lastMask     = 0x10feff
	controlLimit = 0xa0 // greater than any control character
)

var (
	maskedRunes = []rune{0x2028, 0x2029, 0xfeff, 0xfffe, 0xffff, '%'}
	directive   = lazyregexp.New(
		`(?:\A|(?:\A|\n)\.\.\.(?:[ \t][^\n]*)?\n)(?:(?:[ \t]*|[ \t]*#[^\n]*|%[^\n]*)\n)*%YAML[ \t]+1\.[0-9]\b`)
)

// mask returns the text to give to the parser.
func mask(data []byte) ([]byte, *strict.SyntaxError) {
	var syntaxErr *strict.SyntaxError
	offset := 0
	reject := func(format string, args ...any) {
		if syntaxErr == nil {
			syntaxErr = &strict.SyntaxError{At: strict.PositionOf(data, offset), Message: fmt.Sprintf(format, args...)}
		}
	}
	text := bytes.Map(func(r rune) rune {
		i := slices.Index(maskedRunes, r)
		switch {
		case r == 0:
			reject("has a NUL character")
		case r == '%' && (offset == 0 || data[offset-1] == '\n'):
			offset++
			return r
		case r >= firstMask && r <= lastMask:
			reject("has the character U+%04X, which is for private use and means nothing here", r)
		case r < ' ' && r != '\n' && r != '\t', r >= 0x7f && r < controlLimit:
			i = int(r) - controlLimit
		case i < 0:
			offset += len(string(r))
			return r
		}
		offset += len(string(r))
		return firstMask + controlLimit + rune(i)
	}, data)
	if !bytes.Contains(text, []byte("%YAML")) {
		return text, syntaxErr // much faster than the regular expression
	}
	// The parser accepts only one version in %YAML, but reads all 1.x versions alike.
	for _, d := range directive().FindAllIndex(text, -1) {
		text[d[1]-1] = '1'
	}
	return text, syntaxErr
}

// unmask restores the original characters in a string from the parser.
func unmask(s string) string {
	if !strings.Contains(s, "\U0010fe00"[:2]) { // the prefix that all masks share
		return s
	}
	return strings.Map(func(r rune) rune {
		switch {
		case r < firstMask || r > lastMask:
			return r
		case r < firstMask+controlLimit:
			return r - firstMask
		}
		return maskedRunes[r-firstMask-controlLimit]
	}, s)
}
