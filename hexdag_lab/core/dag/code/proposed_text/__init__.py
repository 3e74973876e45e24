"""Code that is proposed as text. It is parsed and checked against the owner's names, and never run here."""
