package record

// IsActive reports whether a stop of some kind of work, which may be nil, is in effect at a time in Unix ms.
func (s *Stop) IsActive(now int64) bool { return s != nil && (s.Until == 0 || now < s.Until) }
