/** The package of a rolling update. */
export const dePackage: Record<string, string> = {
    'Check the package': 'Paket prüfen',
};
