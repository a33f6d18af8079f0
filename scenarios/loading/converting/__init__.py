"""The second phase of loading: from the document that users write to the structs of the schema."""
