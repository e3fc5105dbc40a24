package record

// Optional returns the value for an optional string field. An empty string is absent, so the field is encoded exactly
// like one that is not optional.
func Optional(s string) *string {
	if s == "" {
		return nil
	}
	return new(s)
}
