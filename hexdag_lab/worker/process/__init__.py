"""What attempts share in one process: its memory, threads, imports, output and open figures."""
