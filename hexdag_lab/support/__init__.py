"""Small private helpers that several layers need. They import only from the core, and each stands alone."""
